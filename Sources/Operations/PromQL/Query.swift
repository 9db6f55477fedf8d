/// A PromQL expression whose syntax and types were checked.
public struct Query: Sendable, CustomStringConvertible {
    /// The type of an expression.
    public enum ValueType: String, Sendable {
        case scalar, string
        case vector = "instant vector"
        case matrix = "range vector"
    }

    /// The text, as it was given.
    public let description: String
    let root: QueryNode

    /// - Throws: `QueryError` with the position, and with what was probably meant.
    public init(_ text: String) throws(QueryError) {
        var parser = try QueryParser(text)
        (description, root) = (text, try parser.query())
    }

    public var type: ValueType { root.type }
}
