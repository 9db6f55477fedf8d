extension Query {
    /// The matchers of a query that is only a selector, such as `up{job="order"}`; otherwise nil.
    public var selector: [LabelMatcher]? {
        if case .selector(let matchers, _) = root.kind { matchers } else { nil }
    }
}
