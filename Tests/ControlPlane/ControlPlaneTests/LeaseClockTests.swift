import ApusKV
import ApusPrimitives
import Testing

@testable import ApusControlPlane

@Suite("Lease clock") struct LeaseClockTests {
    private func at(_ seconds: Int64) -> MonotonicTime { MonotonicTime(nanoseconds: seconds * 1_000_000_000) }

    @Test("A renewed lease expires later, and is reported once")
    func renewal() {
        var clock = LeaseClock()
        clock.start(LeaseID(1), ttlSeconds: 10, at: at(0))
        clock.start(LeaseID(2), ttlSeconds: 5, at: at(0))
        clock.start(LeaseID(1), ttlSeconds: 10, at: at(8))
        #expect(clock.expired(at: at(12), limit: 10) == [LeaseID(2)])
        #expect(clock.expired(at: at(17), limit: 10) == [])
        #expect(clock.expired(at: at(18), limit: 10) == [LeaseID(1)])
        #expect(clock.expired(at: at(99), limit: 10) == [])
        clock.retry(LeaseID(1), at: at(100))
        #expect(clock.expired(at: at(99), limit: 10) == [])
        #expect(clock.expired(at: at(100), limit: 10) == [LeaseID(1)])
    }

    @Test("It agrees with a naive list under random operations")
    func model() {
        for seed in UInt64(1)...50 {
            var random = SeededRandom(seed: seed)
            var clock = LeaseClock()
            var ends: [LeaseID: Int64] = [:]
            for second in Int64(0)..<400 {
                let id = LeaseID(Int64.random(in: 1...20, using: &random))
                if Bool.random(using: &random) {
                    let ttl = Int64.random(in: 1...60, using: &random)
                    // `LeaseManager` renews with the granted TTL, so a deadline never moves earlier.
                    guard second + ttl >= ends[id] ?? 0 else { continue }
                    clock.start(id, ttlSeconds: ttl, at: at(second))
                    ends[id] = second + ttl
                } else if Int.random(in: 0..<4, using: &random) == 0 {
                    clock.end(id)
                    ends[id] = nil
                }
                let expected = Set(ends.filter { $0.value <= second }.keys)
                let found = clock.expired(at: at(second), limit: 100)
                #expect(Set(found) == expected, "seed \(seed), second \(second)")
                for id in found {
                    clock.end(id)
                    ends[id] = nil
                }
            }
        }
    }

    @Test("Ended leases leave a bounded number of heap entries")
    func bound() {
        var clock = LeaseClock()
        for number in 1...10_000 {
            clock.start(LeaseID(Int64(number)), ttlSeconds: 1_000_000, at: at(0))
            clock.end(LeaseID(Int64(number)))
        }
        #expect(clock.count == 0 && clock.queued <= 1_100)
    }
}
