struct QueryNode: Sendable {
    indirect enum Kind {
        case number(Double)
        case string(String)
        case selector([LabelMatcher], Shift)
        case range([LabelMatcher], milliseconds: Int64, Shift)
        case subquery(QueryNode, milliseconds: Int64, step: Int64?, Shift)
        case negation(QueryNode)
        case binary(BinaryOperator, QueryNode, QueryNode, VectorMatching)
        case aggregation(Aggregator, Grouping, parameter: QueryNode?, QueryNode)
        case call(QueryFunction, [QueryNode])
    }

    /// `offset` and `@`.
    struct Shift {
        enum Anchor {
            case start, end
            case time(Int64)
        }

        var offset: Int64?
        var anchor: Anchor?
    }

    var kind: Kind
    let type: Query.ValueType
    /// The height of this subtree.
    let depth: Int

    var text: String { if case .string(let text) = kind { text } else { "" } }
}

/// `by` and `on` keep the labels that they name; `without` and `ignoring` drop them, and the metric's name.
struct Grouping {
    var keeps: Bool
    var names: [String] = []

    func key(of labels: Labels) -> Labels {
        labels.filter { keeps ? names.contains($0) : !names.contains($0) && $0 != Labels.metricName }
    }
}

struct VectorMatching {
    enum Side { case left, right }

    var returnsBool = false
    var grouping = Grouping(keeps: false)
    /// The side that `group_left` or `group_right` selects; nil for one-to-one matching.
    var manySide: Side?
    var included: [String] = []
}
