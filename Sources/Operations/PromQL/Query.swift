/// A PromQL expression whose syntax and types were checked.
package struct Query: Sendable, CustomStringConvertible {
    /// The type of an expression.
    package enum ValueType: String, Sendable {
        case scalar, string
        case vector = "instant vector"
        case matrix = "range vector"
    }

    /// The text, as it was given.
    package let description: String
    let root: QueryNode
    private let needsSteps: Bool

    /// - Throws: `QueryError` with the position, and a suggestion where there is one.
    package init(_ text: String) throws(QueryError) {
        var parser = try QueryParser(text)
        (description, root) = (text, try parser.query())
        needsSteps = parser.needsSteps
    }

    package var type: ValueType { root.type }

    /// Returns the tree with the values of `step()` and `range()`, in milliseconds, in its durations.
    func root(step: Int64, range: Int64) throws(QueryError) -> QueryNode {
        guard needsSteps else { return root }
        var parser = try QueryParser(description)
        parser.steps = (step, range)
        return try parser.query()
    }
}
