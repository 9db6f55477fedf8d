/// Why the alert service refused something.
public struct AlertingError: Error, Hashable, Sendable, CustomStringConvertible {
    /// Machine-readable reason. Open: more may be added.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// A file or a silence is wrong. For files, each line of the message begins with `file:line:`.
        public static let invalid = Code(rawValue: "invalid")
        public static let notFound = Code(rawValue: "not found")
        /// The folder cannot be read or written; trying again may help.
        public static let storage = Code(rawValue: "storage")
    }

    public let code: Code
    /// For a person.
    public let description: String

    init(_ code: Code, _ description: String) {
        (self.code, self.description) = (code, description)
    }
}
