/// The name-value pairs that identify a series, sorted by name. As in Prometheus, an empty value means no label.
package struct Labels: Hashable, Sendable {
    /// One name with its value.
    package struct Pair: Hashable, Sendable {
        package let name: String
        package let value: String
    }

    /// The label that holds the name of the metric.
    package static let metricName = "__name__"

    /// Sorted by name; no value is empty.
    package private(set) var pairs: [Pair] = []

    package init() {}

    package init(_ values: [String: String]) {
        pairs = values.filter { !$0.value.isEmpty }.map { Pair(name: $0, value: $1) }.sorted { $0.name < $1.name }
    }

    /// The labels of a series of the metric `name`.
    package init(name: String, _ values: [String: String] = [:]) {
        self.init(values)
        self[Self.metricName] = name
    }

    /// The value of a label, or an empty string if it is absent. Setting an empty value removes it.
    package subscript(name: String) -> String {
        get { pairs.first { $0.name == name }?.value ?? "" }
        set {
            let index = pairs.firstIndex { $0.name >= name } ?? pairs.endIndex
            if index < pairs.endIndex, pairs[index].name == name { pairs.remove(at: index) }
            if !newValue.isEmpty { pairs.insert(Pair(name: name, value: newValue), at: index) }
        }
    }

    /// The name of the metric; empty if there is none.
    package var name: String { self[Self.metricName] }
    package var withoutName: Labels { filter { $0 != Self.metricName } }
    package var dictionary: [String: String] { Dictionary(uniqueKeysWithValues: pairs.map { ($0.name, $0.value) }) }

    /// The labels whose names pass the test.
    package func filter(_ isKept: (String) -> Bool) -> Labels {
        var result = self
        result.pairs.removeAll { !isKept($0.name) }
        return result
    }

    /// Whether `name` is `[a-zA-Z_][a-zA-Z0-9_]*`.
    package static func isLabelName(_ name: String) -> Bool { isMetricName(name) && !name.utf8.contains(0x3A) }

    /// Whether `name` is `[a-zA-Z_:][a-zA-Z0-9_:]*`.
    package static func isMetricName(_ name: String) -> Bool {
        name.utf8.first?.isDigit == false && name.utf8.allSatisfy { $0.isWordPart || $0 == 0x3A }
    }
}

extension Labels: Comparable, Codable, CustomStringConvertible, ExpressibleByDictionaryLiteral {
    package init(dictionaryLiteral elements: (String, String)...) {
        for (name, value) in elements { self[name] = value }
    }

    package init(from decoder: any Decoder) throws { self.init(try [String: String](from: decoder)) }

    package func encode(to encoder: any Encoder) throws { try dictionary.encode(to: encoder) }

    /// As a selector: `up{job="order"}`, or `{"a.b", "c.d"="e"}` with names that need quotes.
    package var description: String {
        let rest = withoutName.pairs.map { "\($0.name.asLabelName)=\($0.value.quoted)" }.joined(separator: ", ")
        guard name.isEmpty || Self.isMetricName(name) else {
            return "{\(name.quoted)\(rest.isEmpty ? "" : ", ")\(rest)}"
        }
        return rest.isEmpty && !name.isEmpty ? name : "\(name){\(rest)}"
    }

    package static func < (left: Labels, right: Labels) -> Bool {
        left.pairs.lexicographicallyPrecedes(right.pairs) { ($0.name, $0.value) < ($1.name, $1.value) }
    }
}

extension UInt8 {
    var isDigit: Bool { (0x30...0x39).contains(self) }
    var isWordPart: Bool { isDigit || (0x61...0x7A).contains(self | 0x20) || self == 0x5F }
}

extension String {
    /// The string as a label name in a query, quoted if necessary.
    package var asLabelName: String { Labels.isLabelName(self) ? self : quoted }

    /// The string as a literal of PromQL and Go, with all control characters escaped.
    package var quoted: String {
        var result = "\""
        for scalar in unicodeScalars {
            switch scalar {
            case "\"", "\\": result += "\\\(scalar)"
            case "\n": result += "\\n"
            case "\r": result += "\\r"
            case "\t": result += "\\t"
            case "\0"..."\u{1F}", "\u{7F}"..."\u{9F}":
                result += (scalar.isASCII ? "\\x" : "\\u00") + String(0x100 + scalar.value, radix: 16).dropFirst()
            default: result.unicodeScalars.append(scalar)
            }
        }
        return result + "\""
    }
}
