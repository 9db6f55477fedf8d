import ApusDocuments

/// A request that the config center rejected. Nothing was changed, and retrying does not help. The error quotes no
/// values, so it is safe to log.
public struct ConfigError: Error, Hashable, Sendable, CustomStringConvertible {
    /// A machine-readable reason. More codes may be added.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// A file, value, key or name is invalid.
        public static let invalid = Code(rawValue: "invalid")
        /// A valid token is required.
        package static let unauthenticated = Code(rawValue: "unauthenticated")
        /// The token lacks the permission.
        public static let denied = Code(rawValue: "denied")
        public static let notFound = Code(rawValue: "not found")
        /// The file was changed concurrently; read it again.
        public static let conflict = Code(rawValue: "conflict")
        /// This process lacks the key of a secret.
        package static let noKey = Code(rawValue: "no key")
    }

    public var code: Code
    public var message: String
    /// The line number, starting at 1.
    public var line: Int?
    public var key: String?

    public init(_ code: Code, _ message: String, line: Int? = nil, key: String? = nil) {
        self.code = code
        self.message = message
        self.line = line
        self.key = key
    }

    /// The error in the form `line 3: db.port: must be a whole number`.
    public var description: String {
        [line.map { "line \($0)" }, key, message].compactMap(\.self).joined(separator: ": ")
    }

    static func invalid(_ message: String, line: Int? = nil, key: String? = nil) -> Self {
        Self(.invalid, message, line: line, key: key)
    }

    static func rethrowing<Value>(_ read: (String) throws(DocumentError) -> Value, _ text: String) throws(Self) -> Value
    {
        do { return try read(text) } catch { throw invalid(error.message, line: error.line) }
    }

    static func checkMarks(in text: String, line: Int? = nil) throws(Self) {
        do { try ConfigNode.checkMarks(in: text) } catch { throw invalid(error.message, line: line) }
    }

    static func duplicate(_ key: String, line: Int, first: Int) -> Self {
        invalid("duplicate key, first in line \(first)", line: line, key: key)
    }
}
