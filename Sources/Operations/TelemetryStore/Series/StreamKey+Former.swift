import ApusPromQL

extension StreamKey {
    /// The `service.name`, which is the `job` without a namespace.
    var service: String { former["job"].isEmpty ? labels["job"] : former["job"] }

    /// Returns the key with its former name or job where only that satisfies the matchers, so that a query gets what it
    /// got from earlier releases. Returns nil if a matcher excludes either spelling.
    func spelled(for matchers: [LabelMatcher]) -> StreamKey? {
        guard !former.pairs.isEmpty else { return self }
        var shown: Labels = labels
        for pair in former.pairs {
            let isFamily: Bool = pair.name == Labels.metricName && bounds != nil
            let suffixes: [String] = isFamily ? TelemetryStore.histogramSuffixes : [""]
            func satisfies(_ value: String, _ matchers: [LabelMatcher]) -> Bool {
                suffixes.contains { suffix in matchers.allSatisfy { $0.matches(value + suffix) } }
            }
            let all: [LabelMatcher] = matchers.filter { $0.name == pair.name }
            let exclusions: [LabelMatcher] = all.filter { $0.kind == .notEqual || $0.kind == .notRegex }
            guard satisfies(labels[pair.name], exclusions), satisfies(pair.value, exclusions) else { return nil }
            if !satisfies(labels[pair.name], all) { shown[pair.name] = pair.value }
        }
        return StreamKey(labels: shown, bounds: bounds, isOfProcess: isOfProcess, isExponential: isExponential)
    }
}
