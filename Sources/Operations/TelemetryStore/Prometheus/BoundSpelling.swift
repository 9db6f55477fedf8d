import ApusPromQL

extension Double {
    /// The text of `le` for a histogram whose sender gave the bound as a number: `1`, `0.25`, `+Inf`.
    var boundText: String { self == .infinity ? "+Inf" : Int64(exactly: self).map { String($0) } ?? String(self) }

    /// The text to which Prometheus 3 normalizes a scraped `le` or `quantile`: `1.0`, `0.25`, `1e+06`, `+Inf`.
    package var normalizedText: String {
        let text: String = self == 0 ? "0" : goText()
        return isFinite && !text.contains { $0 == "." || $0 == "e" } ? text + ".0" : text
    }
}

extension LabelMatcher {
    /// Matches a series. A number in `le` or `quantile` also matches in its other usual spellings, so that a query for
    /// `le="1"` still finds a bucket that is stored as `le="1.0"`.
    func matches(_ labels: Labels, version: PromQLVersion) -> Bool {
        let text: String = labels[name]
        guard name == "le" || name == "quantile" && version == .v3, let number = Double(text) else {
            return matches(text)
        }
        var spellings: [String] = [text, number.boundText]
        if version == .v3 { spellings += [number.normalizedText, Double(value) == number ? value : text] }
        return kind == .equal || kind == .regex ? spellings.contains(where: matches) : spellings.allSatisfy(matches)
    }
}
