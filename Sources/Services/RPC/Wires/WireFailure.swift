import ApusPlacement

/// A call that got no answer from its instance, by a wire other than HTTP.
struct WireFailure: Error {
    /// What the caller gets when this was the last attempt.
    let problem: Problem
    let reason: String
    /// The instance has certainly not begun with the call.
    let isSafe: Bool
    /// What that says about the instance.
    let outcome: EndpointTable.Outcome

    static func unreachable(_ address: String, _ reason: String) -> WireFailure {
        WireFailure(
            problem: Problem.badGateway("The service could not be reached.").markedAsNotSent,
            reason: "\(address): \(reason)", isSafe: true,
            outcome: .unreachable)
    }

    static func lost(_ address: String, _ reason: String) -> WireFailure {
        WireFailure(
            problem: .badGateway("The connection to the service failed."), reason: "\(address): \(reason)",
            isSafe: false,
            outcome: .unreachable)
    }

    /// The instance has done its part.
    static func tooLong(_ address: String, limit: Int) -> WireFailure {
        let detail = "The response from the service exceeds \(limit) bytes."
        return WireFailure(
            problem: .badGateway(detail), reason: "\(address): \(detail)", isSafe: false, outcome: .success)
    }

    /// This side did not send it.
    static func notSent(_ detail: String, policy: String) -> WireFailure {
        WireFailure(
            problem: .notSent(detail, policy: policy, retryAfter: nil), reason: detail, isSafe: true, outcome: .ignored)
    }
}
