import ApusResilience
import Testing

@Suite struct BackoffTests {
    @Test func `delays double up to the maximum, for any number of failures`() {
        var backoff = Backoff(from: .seconds(1), to: .seconds(5))
        let delays = (1...5).map { _ in backoff.next().components.seconds }
        #expect(delays == [1, 2, 4, 5, 5])
        #expect(backoff.delay(afterFailures: .max) == .seconds(5))
        #expect(Backoff(from: .zero, to: .seconds(5)).delay(afterFailures: .max) == .zero)
    }

    @Test func `jitter spreads delays within its range`() {
        let backoff = Backoff(from: .seconds(1), to: .seconds(5))
        let delays = Set((1...100).map { _ in backoff.delay(afterFailures: 3, jitter: 0.5...1) })
        #expect(delays.count > 1 && delays.allSatisfy { $0 >= .seconds(2) && $0 <= .seconds(4) })
    }
}
