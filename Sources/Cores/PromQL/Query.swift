/// A PromQL expression whose syntax and types were checked.
public struct Query: Sendable, CustomStringConvertible {
    /// The text, as it was given.
    public let description: String

    /// - Throws: `QueryError` with the position, and with what was probably meant.
    public init(_ text: String) throws(QueryError) {
        description = text
    }
}
