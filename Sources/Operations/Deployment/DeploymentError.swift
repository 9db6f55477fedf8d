public import ApusPrimitives

/// The error of a `Deployment` operation.
public struct DeploymentError: Error, Hashable, Codable, Sendable, CustomStringConvertible {
    public struct Code: RawRepresentable, Hashable, Codable, Sendable {
        public let rawValue: String

        public init(rawValue: String) { self.rawValue = rawValue }

        public static let invalid = Code(rawValue: "invalid")
        public static let notFound = Code(rawValue: "not found")
        /// More or fewer instances than the service may have.
        package static let outOfRange = Code(rawValue: "out of range")
        /// Not possible now: a disruption budget forbids it, or the instance already has such a fault.
        public static let refused = Code(rawValue: "refused")
        /// Concurrent changes to the same object prevented the operation.
        public static let conflict = Code(rawValue: "conflict")
        package static let permissionDenied = Code(rawValue: "permission denied")
        /// The engine did not respond. The change may still have been made.
        public static let unavailable = Code(rawValue: "unavailable")
        package static let timedOut = Code(rawValue: "timed out")
        /// An operation on a process, a file or a port failed.
        public static let failed = Code(rawValue: "failed")
    }

    public var code: Code
    public var message: String

    public init(_ code: Code, _ message: String) {
        (self.code, self.message) = (code, message)
    }

    public var retry: RetryAdvice { [.refused, .conflict, .unavailable].contains(code) ? .after(.seconds(1)) : .never }

    public var description: String { message }

    package static func redeployed(_ service: String, since revision: String) -> DeploymentError {
        DeploymentError(.conflict, "\(service) no longer has the revision \(revision)")
    }

    package static func unknown(_ kind: String, _ name: String, among names: [String]) -> DeploymentError {
        let known = names.isEmpty ? "none" : names.prefix(30).joined(separator: ", ") + (names.count > 30 ? ", …" : "")
        return DeploymentError(.notFound, "there is no \(kind) '\(name)' (there are: \(known))")
    }
}
