import ApusPrimitives

/// Why a control-plane node could not start, or stopped.
public struct ControlPlaneError: Error, Sendable, CustomStringConvertible {
    /// The kind of error. Later releases may add more codes.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// A setting is invalid, or contradicts another one.
        package static let badSettings = Code(rawValue: "bad settings")
        /// The data directory belongs to another member or another cluster, or is damaged.
        package static let badData = Code(rawValue: "bad data")
        /// The cluster to join could not be reached, or does not have this member.
        package static let cannotJoin = Code(rawValue: "cannot join")
    }

    public let code: Code
    /// A description for the operator.
    public let message: String
    public let cause: (any Error)?

    public init(_ code: Code, _ message: String, cause: (any Error)? = nil) {
        self.code = code
        self.message = message
        self.cause = cause
    }

    static func badSettings(_ message: String) -> ControlPlaneError { ControlPlaneError(.badSettings, message) }

    public var description: String { cause.map { "\(message): \(ErrorText.describe($0))" } ?? message }
}
