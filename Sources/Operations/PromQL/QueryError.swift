/// An error in parsing or evaluating a query.
package struct QueryError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The kind of error. Later releases may add codes.
    package struct Code: RawRepresentable, Hashable, Sendable {
        package let rawValue: String

        package init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// The query or its times are wrong, whatever the data.
        package static let invalid = Code(rawValue: "invalid")
        /// The query does not fit the data, as when two series have the same labels.
        package static let execution = Code(rawValue: "execution")
        /// The query exceeded one of the `QueryLimits`.
        package static let limit = Code(rawValue: "limit")
        /// The source of series failed; trying again may help.
        package static let source = Code(rawValue: "source")
    }

    /// A position in the text of a query. Lines and columns count from 1, and columns count bytes.
    package struct Position: Hashable, Sendable {
        package let line: Int
        package let column: Int
    }

    package var code: Code
    package var message: String
    package var position: Position?

    package init(_ code: Code, _ message: String, at position: Position? = nil) {
        self.code = code
        self.message = message
        self.position = position
    }

    /// The position and the message, such as `1:5: unknown function "rat"; did you mean "rate"?`.
    package var description: String { (position.map { "\($0.line):\($0.column): " } ?? "") + message }
}
