import ApusPatterns

/// A condition on one label. A label that is missing counts as empty.
package struct LabelMatcher: Hashable, Sendable, CustomStringConvertible {
    /// The operator.
    package enum Kind: String, CaseIterable, Codable, Sendable {
        case equal = "="
        case notEqual = "!="
        case regex = "=~"
        case notRegex = "!~"
    }

    package let name: String
    package let kind: Kind
    package let value: String
    private let regex: LinearRegex?

    package init(_ name: String, equals value: String) {
        (self.name, kind, self.value, regex) = (name, .equal, value, nil)
    }

    /// A regular expression has RE2's syntax, must match the whole value, and takes linear time.
    ///
    /// - Throws: `QueryError` if it is invalid.
    package init(_ name: String, _ kind: Kind, _ value: String) throws(QueryError) {
        (self.name, self.kind, self.value) = (name, kind, value)
        regex = kind == .regex || kind == .notRegex ? try LinearRegex(inQuery: value) : nil
    }

    package func matches(_ text: String) -> Bool {
        var text = text
        let found =
            regex.map { regex in text.withUTF8 { regex.matches(UnsafeRawBufferPointer($0)) } } ?? (text == value)
        return found == (kind == .equal || kind == .regex)
    }

    package var description: String { name.asLabelName + kind.rawValue + value.quoted }
}

extension [LabelMatcher] {
    /// Whether `labels` satisfies all of them.
    package func matches(_ labels: Labels) -> Bool { allSatisfy { $0.matches(labels[$0.name]) } }

    /// The metric name that the matchers require, if any, so that a store can skip all other metrics.
    package var metricName: String? { first { $0.name == Labels.metricName && $0.kind == .equal }?.value }
}

extension LinearRegex {
    init(inQuery pattern: String) throws(QueryError) {
        do { try self.init(pattern) } catch {
            throw QueryError(.invalid, "invalid regular expression \(pattern.quoted): \(error)")
        }
    }
}
