import ApusText

/// A value in a policy file, such as the gateway's routes or alert rules. Its accessors throw a `PolicyError` with file, line and field.
package struct PolicyNode: Sendable {
    private static let maxDuration = Duration.seconds(10 * 365 * 86_400)

    package let file: String
    private let line: Int
    private let field: String
    package let content: ConfigNode.Content

    /// The documents of a YAML or JSON text, without the empty ones.
    package static func documents(in text: String, file: String) throws -> [PolicyNode] {
        do {
            return try YAMLDocuments.readCheckingPasting(text)
                .map { PolicyNode(file: file, line: $0.line, field: "", content: $0.content) }.filter { !$0.isNull }
        } catch {
            throw PolicyError(error.message, file: file, line: error.line)
        }
    }

    package var origin: String { "\(file):\(line)" }
    package var isScalar: Bool { if case .scalar = content { true } else { false } }
    package var isNull: Bool { if case .scalar(_, .null) = content { true } else { false } }

    /// - Parameter linesBelow: the offset of the error within a value of several lines.
    package func error(_ message: String, linesBelow: Int = 0) -> PolicyError {
        PolicyError(field.isEmpty ? message : "\(field): \(message)", file: file, line: line + linesBelow)
    }

    /// Reads a mapping, and rejects the members that `read` did not ask for.
    package func fields<Result>(_ read: (PolicyFields) throws -> Result) throws -> Result {
        let fields = try PolicyFields(self)
        let result = try read(fields)
        try fields.refuseOthers()
        return result
    }

    package func entries() throws -> [(name: String, node: PolicyNode)] {
        if isNull { return [] }
        guard case .mapping(let members) = content else { throw error("expected keys with values (key: value)") }
        var lines: [String: Int] = [:]
        return try members.map { member in
            let name = member.name.unicodeScalars.map { $0.escaped(asASCII: true) }.joined()
            let node = PolicyNode(
                file: file, line: member.line, field: field.isEmpty ? name : "\(field).\(name)",
                content: member.node.content)
            if let first = lines.updateValue(member.line, forKey: member.name) {
                throw node.error("duplicate key, first in line \(first)")
            }
            return (member.name, node)
        }
    }

    /// Returns the elements of a list. Any other value counts as a list of one.
    package func list() throws -> [PolicyNode] {
        guard case .list(let nodes) = content else { return [self] }
        return nodes.enumerated().map {
            PolicyNode(file: file, line: $1.line, field: "\(field)[\($0)]", content: $1.content)
        }
    }

    /// Rejects keys without a value. They are usually indentation errors, and ignoring one could open a route to all.
    package func refuseNulls() throws {
        switch content {
        case .scalar: if isNull { throw error("has no value") }
        case .list: for element in try list() { try element.refuseNulls() }
        case .mapping: for entry in try entries() { try entry.node.refuseNulls() }
        }
    }

    /// Returns a copy in which `replace` has provided the text of each string.
    ///
    /// - Parameter replace: receives a string and the keys that lead to it.
    package func replacingTexts(below keys: [String] = [], _ replace: (PolicyNode, [String]) throws -> String) throws
        -> PolicyNode
    {
        func rebuilt(_ child: PolicyNode, _ keys: [String]) throws -> ConfigNode {
            let content = try child.replacingTexts(below: keys, replace).content
            do { return try ConfigNode(content, line: child.line) } catch { throw child.error(error.message) }
        }
        let replaced: ConfigNode.Content
        switch content {
        case .scalar(_, .string): replaced = .scalar(try replace(self, keys), .string)
        case .scalar: replaced = content
        case .list: replaced = .list(try list().map { try rebuilt($0, keys) })
        case .mapping:
            replaced = .mapping(
                try entries().map {
                    ConfigNode.Member(name: $0.name, line: $0.node.line, node: try rebuilt($0.node, keys + [$0.name]))
                })
        }
        return PolicyNode(file: file, line: line, field: field, content: replaced)
    }

    package func string() throws -> String {
        guard case .scalar(let text, _) = content else { throw error("expected a single value") }
        return text
    }

    package func strings() throws -> [String] { try list().map { try $0.string() } }

    package func labels() throws -> [String: String] {
        Dictionary(uniqueKeysWithValues: try entries().map { ($0.name, try $0.node.string()) })
    }

    /// Converts a scalar; `expected` describes what `convert` accepts.
    package func value<Value>(_ expected: @autoclosure () -> String, _ convert: (String) -> Value?) throws -> Value {
        let text = try string()
        if let value = convert(text) { return value }
        let shown = text.unicodeScalars.prefix(80).map { $0.escaped(asASCII: true) }.joined()
        throw error("expected \(expected()), found '\(shown)'")
    }

    package func choice<Value>(_ choices: KeyValuePairs<String, Value>) throws -> Value {
        try value(choices.map(\.key).joined(separator: " or ")) { text in choices.first { $0.key == text }?.value }
    }

    /// Accepts the spellings of YAML 1.1, as Kubernetes does.
    package func bool() throws -> Bool {
        let words = ["true": true, "yes": true, "on": true, "false": false, "no": false, "off": false]
        return try value("true or false") { words[$0.lowercased()] }
    }

    package func int(in range: ClosedRange<Int>) throws -> Int {
        try value("a whole number from \(range.lowerBound) to \(range.upperBound)") {
            Double($0).flatMap { Int(exactly: $0) }.flatMap { range.contains($0) ? $0 : nil }
        }
    }

    package func number(in range: ClosedRange<Double>) throws -> Double {
        try value("a number from \(range.lowerBound) to \(range.upperBound)") {
            Double($0).flatMap { range.contains($0) ? $0 : nil }
        }
    }

    /// A percentage, as a share from 0 to 1.
    package func share() throws -> Double {
        try value("a percentage from 0 to 100") {
            Double($0.dropLast($0.hasSuffix("%") ? 1 : 0).trimmed).flatMap { (0...100).contains($0) ? $0 / 100 : nil }
        }
    }

    package func duration() throws -> Duration {
        try value("a duration like 250ms, 10s or 1h30m, of at most ten years") {
            GoDuration.parse($0).flatMap { $0 <= Self.maxDuration ? $0 : nil }
        }
    }

    /// Nil for zero, which turns a timeout off.
    package func timeout() throws -> Duration? { try duration() == .zero ? nil : duration() }

    package func byteCount() throws -> Int {
        let units = ["": 1, "B": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30]
        return try value("a size like 512, 64KiB, 10MiB or 1GiB") { text in
            let digits = text.prefix(while: \.isNumber)
            guard let count = UInt32(digits), let unit = units[text.dropFirst(digits.count).trimmed] else { return nil }
            return Int(count) * unit
        }
    }

    /// Returns a file path. A relative one is resolved against the policy file's directory.
    package func path() throws -> String { resolve(try value("the path of a file") { $0.isEmpty ? nil : $0 }) }

    package func resolve(_ path: String) -> String {
        guard !path.hasPrefix("/"), let slash = file.lastIndex(of: "/") else { return path }
        return file[...slash] + path
    }
}
