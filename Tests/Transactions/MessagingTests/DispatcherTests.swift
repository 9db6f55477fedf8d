import ApusMessaging
import ApusPrimitives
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

    @Test(arguments: UInt64(1)...100)
    func `sequences finish each key in order through failures, timeouts and departures`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let dispatcher = Dispatcher(ConsumerGroup("g", topic: "t", retry: RetryPolicy(maxAttempts: 1_000)))
        let keys = (0..<60).map { _ in "k\(Int.random(in: 0..<3, using: &random))" }
        for (number, key) in keys.enumerated() {
            dispatcher.admit(
                Delivery(
                    message: Message("", key: key), partition: 0, offset: 0, time: Date(), attempt: 0,
                    tag: .init(message: number)))
        }
        var open = Array(keys.indices)
        var held: [(member: Int, delivery: Delivery)] = []
        var now = 1
        for _ in 0..<20_000 where !open.isEmpty {
            let member = Int.random(in: 0..<2, using: &random)
            switch Int.random(in: 0..<40, using: &random) {
            case 0:
                now += 31_000
                dispatcher.advance(to: now)
            case 1: dispatcher.leave(member)
            case 2..<12:
                dispatcher.sequenceMembers.insert(member)
                let taken = dispatcher.take(for: member, credit: 8, at: now)
                for (key, sequence) in Dictionary(grouping: taken, by: \.message.key) {
                    #expect(
                        sequence.map(\.tag.message) == Array(open.filter { keys[$0] == key }.prefix(sequence.count)))
                    #expect(sequence.count == 1 || sequence.allSatisfy { $0.attempt == 1 })
                }
                held += taken.map { (member, $0) }
            case 12..<16 where !held.isEmpty:
                let (holder, delivery) = held.remove(at: Int.random(in: held.indices, using: &random))
                _ = dispatcher.fail(
                    delivery.tag, Bool.random(using: &random) ? .returned : .nack(), by: holder, at: now)
            default:
                guard !held.isEmpty else { continue }
                let (holder, delivery) = held.removeFirst()
                for number in dispatcher.acknowledge([delivery.tag], by: holder) {
                    #expect(open.first { keys[$0] == keys[number] } == number)
                    open.removeAll { $0 == number }
                }
            }
        }
        #expect(open.isEmpty)
    }
}
