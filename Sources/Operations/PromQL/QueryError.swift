/// Why a query has no result.
public struct QueryError: Error, Hashable, Sendable, CustomStringConvertible {
    /// Machine-readable reason. Open: more may be added.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// The query or its times are wrong, whatever the data.
        public static let invalid = Code(rawValue: "invalid")
        /// The query does not fit the data, as when two series have the same labels.
        public static let execution = Code(rawValue: "execution")
        /// One of the `QueryLimits` was reached; ask for less.
        public static let limit = Code(rawValue: "limit")
        /// The source of series failed; trying again may help.
        public static let source = Code(rawValue: "source")
    }

    /// A place in the text of a query; both count from 1, columns in bytes.
    public struct Position: Hashable, Sendable {
        public let line: Int
        public let column: Int
    }

    public var code: Code
    public var message: String
    public var position: Position?

    public init(_ code: Code, _ message: String, at position: Position? = nil) {
        self.code = code
        self.message = message
        self.position = position
    }

    /// `1:5: unknown function "rat"; did you mean "rate"?`
    public var description: String { (position.map { "\($0.line):\($0.column): " } ?? "") + message }
}
