import ApusMessaging
import ApusPrimitives
import ApusResilience
import ApusSecurity
import Testing

@testable import shop

struct RushTests {
    /// - Returns: for how many seconds an event is held back while orders come at this rate, for so long.
    private func delay(ordersPerSecond: Int, seconds: Int64) async throws -> Int64 {
        let open = OpenOrders(store: OrderStore(database: try await Fixtures.database([])), concurrency: 1)
        let now = Locked(MonotonicTime.zero)
        let time = TimeSource(
            now: { now.withLock { $0 } },
            sleepUntil: { moment in
                now.withLock { $0 = moment }
                if moment < .zero + .seconds(seconds) { for _ in 0..<ordersPerSecond / 4 { open.accepted() } }
            })
        let clock = WallClock { 1_700_000_000_000 + time.now().nanoseconds / 1_000_000 }
        try await time.sleep(until: .zero)
        try await Rush(of: open, clock: clock, time: time) { .seconds(60) }.wait(with: [
            Message(id: "1", key: Identifiers.next(at: clock), body: [], headers: [:])
        ])
        return time.now().nanoseconds / 1_000_000_000
    }

    @Test func `events wait for the end of a rush, but no longer than the setting says`() async throws {
        #expect(try await delay(ordersPerSecond: 100, seconds: 1_000) == 0)
        #expect(try await delay(ordersPerSecond: 500, seconds: 10) == 10)
        #expect(try await delay(ordersPerSecond: 500, seconds: 1_000) == 60)
    }
}
