extension Query {
    /// The matchers of a query that is only a selector, such as `up{job="order"}`; otherwise nil.
    package var selector: [LabelMatcher]? {
        if case .selector(let matchers, _) = root.kind { matchers } else { nil }
    }

    /// The matchers of every selector in the query, from left to right.
    package var selectors: [[LabelMatcher]] { root.selectors }
}

extension QueryNode {
    fileprivate var selectors: [[LabelMatcher]] {
        switch kind {
        case .number, .string: return []
        case .selector(let matchers, _), .range(let matchers, _, _): return [matchers]
        case .subquery(let inner, _, _, _), .negation(let inner): return inner.selectors
        case .binary(_, let left, let right, _): return left.selectors + right.selectors
        case .aggregation(_, _, let parameter, let operand): return (parameter?.selectors ?? []) + operand.selectors
        case .call(_, let arguments): return arguments.flatMap(\.selectors)
        }
    }
}
