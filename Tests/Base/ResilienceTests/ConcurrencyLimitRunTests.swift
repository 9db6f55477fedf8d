import ApusPrimitives
import ApusResilience
import TestSupport
import Testing

@Suite struct ConcurrencyLimitRunTests {
    private struct Failed: Error {}

    private let time = ManualTime()
    private let limit = Locked(
        ConcurrencyLimit(
            configuration: ConcurrencyLimit.Configuration(
                initialLimit: 10, minimumLimit: 1, smoothing: 1, sampleWindow: .milliseconds(1), minimumSamples: 5)))

    private func run(times: Int = 5, _ body: () async throws -> Void) async {
        for _ in 0..<times {
            try? await limit.run(on: time.source) {
                time.advance(by: .milliseconds(10))
                try await body()
            }
        }
    }

    @Test func aCallIsInFlightWhileItRuns() async throws {
        let during = try await limit.run(on: time.source) { limit.withLock { $0.inFlight } }
        #expect(during == 1)
        #expect(limit.withLock { $0.inFlight } == 0)
    }

    @Test func withoutRoomTheBodyIsNotCalled() async throws {
        for _ in 0..<10 { _ = try limit.withLock { try $0.acquire(.critical, at: time.now) } }
        var called = false
        let error = try await #require(throws: ResilienceError.self) {
            try await limit.run(.critical, on: time.source) { called = true }
        }
        #expect(error.code == .overloaded)
        #expect(!called)
    }

    @Test func successesRecordTheLatency() async throws {
        await run {}
        let latency = try #require(limit.withLock { $0.latency })
        #expect(abs(latency.seconds - 0.01) < 0.001)
    }

    @Test func errorsReleaseTheirPermitWithoutASample() async {
        await run { throw Failed() }
        #expect(limit.withLock { $0.latency } == nil)
        #expect(limit.withLock { [$0.inFlight, $0.limit] } == [0, 10])
    }

    @Test func aPassedDeadlineAndAnOverloadFurtherOnDropTheRequest() async {
        await run { throw ResilienceError(code: .deadlineExceeded, message: "", policy: "") }
        #expect(limit.withLock { $0.limit } == 5)
        await run { throw ResilienceError(code: .overloaded, message: "", policy: "") }
        #expect(limit.withLock { $0.limit } < 4)
    }

    @Test func aCancellationByTheDeadlineDropsTheRequestAnyOtherDoesNot() async {
        await run { throw CancellationError() }
        #expect(limit.withLock { $0.limit } == 10)
        await Deadline.$current.withValue(Deadline(expires: time.now)) {
            await run { throw CancellationError() }
        }
        #expect(limit.withLock { $0.limit } == 5)
    }
}
