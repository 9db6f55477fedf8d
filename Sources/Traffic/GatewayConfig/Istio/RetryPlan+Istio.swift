import ApusDocuments
import ApusText
import ApusTraffic

extension RetryPlan {
    /// Two retries on `connect-failure,refused-stream,unavailable,cancelled`.
    static var istioDefault: RetryPlan {
        var plan = RetryPlan.explicit()
        (plan.onReset, plan.grpcStatuses, plan.backoff) = (false, [1, 14], .milliseconds(25))
        return plan
    }

    init(istio fields: PolicyFields) throws {
        self = .istioDefault
        // These fields are not needed: a retry always prefers an untried endpoint, in any zone.
        fields.ignore("retryRemoteLocalities", "retryIgnorePreviousHosts")
        maxAttempts = 1 + (try fields["attempts"]?.int(in: 0...Self.maxRetries) ?? 0)
        perTryTimeout = try fields["perTryTimeout"]?.timeout()
        backoff = try fields["backoff"]?.duration() ?? backoff
        if let node = fields["retryOn"] { try readConditions(node) }
    }

    /// Reads `retryOn`, which lists Envoy's retry conditions and status codes.
    private mutating func readConditions(_ node: PolicyNode) throws {
        (onConnectFailure, grpcStatuses) = (false, [])
        let grpc = ["cancelled": 1, "deadline-exceeded": 4, "resource-exhausted": 8, "internal": 13, "unavailable": 14]
        for word in try node.string().split(separator: ",").map(\.trimmed) {
            switch word {
            case "connect-failure", "refused-stream", "reset-before-request": onConnectFailure = true
            case "reset", "5xx", "gateway-error":
                (onConnectFailure, onReset) = (true, true)
                if word != "reset" { statuses.formUnion(word == "5xx" ? 500...599 : 502...504) }
            case "retriable-4xx": statuses.insert(409)
            case "retriable-status-codes": break
            default:
                if let code = grpc[word] {
                    grpcStatuses.insert(code)
                } else if let status = Int(word), (201...599).contains(status) {
                    statuses.insert(status)
                } else {
                    throw node.error("the condition \(word.debugDescription) is not supported")
                }
            }
        }
    }
}
