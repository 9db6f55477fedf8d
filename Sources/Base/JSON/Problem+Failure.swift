package import ApusResilience

extension Problem: ClassifiedError {
    /// The value of the member `policy` in a problem that a database error became.
    package static let databasePolicy: String = "database"

    /// The status of the outside server's response that this 502 reports. As a member of the JSON, it also reaches the
    /// saga whose step a peer handles.
    package var upstreamStatus: Int? {
        get { if case .integer(let status)? = extensions["upstream_status"] { Int(exactly: status) } else { nil } }
        set { extensions["upstream_status"] = newValue.map { .integer(Int64($0)) } }
    }

    package var failureClass: FailureClass {
        if wasNotSent { return .outage }
        if let upstreamStatus { return Self.failureClass(ofUpstreamStatus: upstreamStatus) }
        switch status {
        // Background work has no caller, so it can never authenticate as one.
        case 401: return .programError
        case 408, 429: return .temporary
        // A duplicate key may come from an overlapping attempt, and a missing row may yet arrive.
        case 400..<500: return isFromDatabase ? .temporary : .permanent
        // A call that may have been carried out uses an attempt, like one that timed out.
        case 502, 503: return slug == "outcome-unknown" ? .temporary : .outage
        default: return .temporary
        }
    }

    private var isFromDatabase: Bool {
        extensions["policy"]?.stringValue == Self.databasePolicy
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
