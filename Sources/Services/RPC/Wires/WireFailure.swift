import ApusPlacement

/// The error for a call that got no usable response from its instance over gRPC, net/rpc or `RPCWire.frames`.
struct WireFailure: Error {
    /// The error for the caller if this is the last attempt.
    let problem: Problem
    let reason: String
    /// Whether a retry is safe, because the instance has definitely not started the call.
    let isSafe: Bool
    /// The outcome that the load balancer records to track the instance's health.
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

    /// Returns the failure for an oversized response. It counts as a success for the instance, which did respond.
    static func tooLong(_ address: String, limit: Int) -> WireFailure {
        let detail = "The response from the service exceeds \(limit) bytes."
        return WireFailure(
            problem: .badGateway(detail), reason: "\(address): \(detail)", isSafe: false, outcome: .success)
    }

    /// Returns the failure for a call that the client did not send. It does not count against the instance's health.
    static func notSent(_ detail: String, policy: String) -> WireFailure {
        WireFailure(
            problem: .notSent(detail, policy: policy, retryAfter: nil), reason: detail, isSafe: true, outcome: .ignored)
    }
}
