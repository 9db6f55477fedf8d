/// An error on a device, an edge node or a center.
public struct EdgeError: Error, Equatable, CustomStringConvertible {
    /// The kind of an error; later versions may add more.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) { self.rawValue = rawValue }

        /// The input is wrong; trying again does not help.
        public static let invalid = Code(rawValue: "invalid")
        /// The credential does not allow it.
        public static let denied = Code(rawValue: "denied")
        /// An operator has revoked or replaced the credential; only its replacement is accepted.
        public static let revoked = Code(rawValue: "revoked")
        /// The next tier is unreachable or cannot serve the request; try again later.
        public static let unavailable = Code(rawValue: "unavailable")
        /// The queue is full and nothing was added; try again when reports have been uploaded.
        package static let queueFull = Code(rawValue: "queueFull")
        /// The disk is full and nothing was added. Reports that were acknowledged earlier are safe.
        package static let diskFull = Code(rawValue: "diskFull")
        /// The data directory is in use or damaged, or its disk has failed.
        public static let storage = Code(rawValue: "storage")
    }

    public let code: Code
    public let message: String

    public init(_ code: Code, _ message: String) { (self.code, self.message) = (code, message) }

    public var description: String { message }
}
