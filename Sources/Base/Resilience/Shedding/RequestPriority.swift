/// The importance of a request, which decides what is shed first under overload.
///
/// It is set once, where a request enters the system. Child tasks inherit it through `current`, and other services get
/// it in a header. An entry point with untrusted callers should ignore that header and set the priority itself.
public enum RequestPriority: UInt8, Hashable, Comparable, Sendable, CaseIterable {
    /// Work that is rejected first, such as a prefetch or a crawler's request.
    case sheddable
    /// Work that no user waits for, such as a batch job, replication or a report.
    case background
    /// The default.
    case normal
    /// Work that is rejected last, because rejecting it does serious harm. Examples are payments and health checks.
    case critical

    /// The priority of the current task.
    @TaskLocal public static var current = RequestPriority.normal

    @inlinable
    public static func < (left: Self, right: Self) -> Bool {
        left.rawValue < right.rawValue
    }
}

extension RequestPriority: CustomStringConvertible {
    public var description: String {
        switch self {
        case .sheddable: "sheddable"
        case .background: "background"
        case .normal: "normal"
        case .critical: "critical"
        }
    }
}

/// The `apus-priority` header carries a priority's name, because raw values could change when a priority is added.
extension RequestPriority {
    public static let headerName = "apus-priority"

    public var headerValue: String { description }

    /// Parses a `headerValue`. Returns nil for any other text, which should be treated as `.normal`.
    public init?(headerValue: some StringProtocol) {
        switch headerValue {
        case "sheddable": self = .sheddable
        case "background": self = .background
        case "normal": self = .normal
        case "critical": self = .critical
        default: return nil
        }
    }
}
