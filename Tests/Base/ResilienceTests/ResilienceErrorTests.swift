import ApusPrimitives
import ApusResilience
import Testing

@Suite struct ResilienceErrorTests {
    private struct Rejected: Error {}

    @Test func itSaysWhichPolicyWhatItSawWhenToTryAgainAndWhy() {
        let error = ResilienceError(
            code: .circuitOpen, message: "5 of 10 failed", policy: "payment", retryAfter: .seconds(3), cause: Rejected()
        )
        #expect(
            "\(error)" == "payment: 5 of 10 failed (circuit-open), retry in 3 s, cause: Rejected()")
    }

    @Test func `a passed deadline has a rounded duration, and no cancellation as its cause`() {
        let error = Deadline(after: .zero, from: .zero)
            .error(at: MonotonicTime(nanoseconds: 1_791_887_168), cause: CancellationError())
        #expect("\(error)" == "deadline: the deadline passed 1.79 s ago (deadline-exceeded)")
    }

    @Test func itLeavesOutWhatItDoesNotKnow() {
        #expect(
            "\(ResilienceError(code: .deadlineExceeded, message: "late", policy: "deadline"))"
                == "deadline: late (deadline-exceeded)")
    }

    @Test func otherModulesMayAddCodes() {
        #expect(ResilienceError.Code(rawValue: "rate-limited") != .circuitOpen)
    }
}
