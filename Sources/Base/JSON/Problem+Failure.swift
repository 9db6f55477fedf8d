package import ApusResilience

extension Problem: ClassifiedError {
    /// The value of the member `policy` in a problem that a database error became.
    package static let databasePolicy: String = "database"
    /// The value of the member `policy` in a 502 for an outside server that accepts no connection.
    package static let connectionPolicy: String = "connection"
    private static let parkedSlug: String = "parked"

    /// The status of the outside server's response that this 502 reports. As a member of the JSON, it also reaches the
    /// saga whose step a peer handles.
    package var upstreamStatus: Int? {
        get { if case .integer(let status)? = extensions["upstream_status"] { Int(exactly: status) } else { nil } }
        set { extensions["upstream_status"] = newValue.map { .integer(Int64($0)) } }
    }

    /// Returns the response of a step's handler that parks the calling saga or workflow.
    ///
    /// Its status is below 500, so that a client neither retries the call nor holds it against the instance.
    package static func parked(_ reason: String) -> Problem { Problem(parkedSlug, status: 423, detail: reason) }

    /// Returns the problem with a class that its status does not show. Another process does not learn it.
    package func classified(as failure: FailureClass) -> Problem {
        var problem: Problem = self
        problem.localFailureClass = failure
        return problem
    }

    package var failureClass: FailureClass {
        if let localFailureClass { return localFailureClass }
        if slug == Self.parkedSlug { return .programError }
        if wasNotSent { return .outage }
        if let upstreamStatus { return Self.failureClass(ofUpstreamStatus: upstreamStatus) }
        switch status {
        // Background work has no caller, so it can never authenticate as one.
        case 401: return .programError
        case 408, 429: return .temporary
        // A duplicate key may come from an overlapping attempt, and a missing row may yet arrive. Any response
        // with `Retry-After` asks for another attempt.
        case 400..<500: return isFromDatabase || retryAfter != nil ? .temporary : .permanent
        // Any other 502 or 504 may be the fault of this one call, which must run out of attempts.
        case 502: return policy == Self.connectionPolicy ? .outage : .temporary
        case 503: return .outage
        default: return .temporary
        }
    }

    private var policy: String? { extensions["policy"]?.stringValue }

    private var isFromDatabase: Bool {
        policy == Self.databasePolicy
            || ["duplicate-key", "foreign-key", "result-too-large"].contains(slug)
    }

    private static func failureClass(ofUpstreamStatus status: Int) -> FailureClass {
        switch status {
        // An operator can replace rejected credentials, and a conflict is often another request in progress.
        case 401, 403, 408, 409, 429: .temporary
        case 400..<500: .permanent
        case 502...504: .outage
        default: .temporary
        }
    }
}
