import ApusMessaging
import ApusResilience
import Foundation
import Testing

struct DispatcherTests {
    @Test func `a retry is not delayed when the clock is set back`() throws {
        let dispatcher = Dispatcher(ConsumerGroup("g", topic: "t"))
        let (before, after) = (10_000_000, 2_800_000)
        dispatcher.advance(to: before)
        dispatcher.admit(
            Delivery(message: Message("m"), partition: 0, offset: 0, time: Date(), attempt: 0, tag: .init(message: 0)))
        let first = try #require(dispatcher.take(for: 0, credit: 1, at: before).first)
        _ = dispatcher.fail(first.tag, .nack(delay: .seconds(5)), by: 0, at: before)
        dispatcher.advance(to: after)
        #expect(dispatcher.take(for: 0, credit: 1, at: after).isEmpty)
        dispatcher.advance(to: after + 5_000)
        #expect(dispatcher.take(for: 0, credit: 1, at: after + 5_000).count == 1)
    }
}
