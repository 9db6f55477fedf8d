import ApusPrimitives

/// The form in which the handler of a step asks the saga of another component to wait.
extension SagaWait {
    private static let slug: String = "step-waits"
    private static let pauseMember: String = "pause_ms"

    /// Its status is 409, because that neither opens a circuit breaker nor makes the client retry.
    var problem: Problem {
        Problem(
            Self.slug, status: 409, title: "Step Waits", detail: reason,
            extensions: [Self.pauseMember: .integer(pause.milliseconds)])
    }

    /// Returns nil for any other problem.
    init?(_ problem: Problem) {
        guard problem.slug == Self.slug, case .integer(let pause)? = problem.extensions[Self.pauseMember] else {
            return nil
        }
        self.init(problem.detail ?? "", pause: .milliseconds(pause))
    }
}
