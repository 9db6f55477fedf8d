public import ApusCoordination
import ApusText

/// The keys that an application's files may have, and their types. It is a settings file whose values are types:
///
///     db.pool: int 1..100
///     db.timeout: duration ..30s
///     mode: one of fast, safe
///     "features.*": bool
///
/// Types are `string`, `int`, `double`, `bool`, `duration`, `list` and `one of`. An exact key wins over a pattern, and an
/// earlier pattern over a later one.
public struct ConfigSchema: Hashable, Codable, Sendable {
    /// Keys and their types.
    public let items: [ConfigItem]
    /// The maximum total size of the keys with wildcards, because each key of a file may be compared with all of them.
    private static let maxPatternBytes = 8192

    /// - Throws: `.invalid`, with the line.
    public init(_ text: String, format: ConfigFormat = .yaml) throws(ConfigError) {
        let located = try format.documents(in: text).flatMap(\.self)
        guard !located.isEmpty else { throw .invalid("a schema is YAML, JSON or properties with at least one key") }
        if let bad = located.first(where: { Rule($0.item.value) == nil }) {
            throw .invalid(
                "not a type; use string, bool, list, int, double or duration (with a range such as 1..100), or one of a, b",
                line: bad.lines.lowerBound, key: bad.item.key)
        }
        guard
            located.lazy.map(\.item.key).filter(Self.isPattern).reduce(0, { $0 + $1.utf8.count })
                <= Self.maxPatternBytes
        else {
            throw .invalid("the keys with * or ? have more than \(Self.maxPatternBytes) bytes in all")
        }
        items = located.map(\.item)
    }

    /// Creates the schema of the settings that a service declares to its `ConfigCenter`.
    public init(defaults: [String: SettingValue]) {
        items = defaults.sorted { $0.key < $1.key }.map { ConfigItem(key: $0.key, value: $0.value.typeName) }
    }

    /// Validates the items. Host settings (`HostKey`) are validated even without a schema.
    static func check(_ items: some Sequence<LocatedItem>, against schema: Self?) throws(ConfigError) {
        let rules = (schema?.items ?? []).map { (key: $0.key, rule: Rule($0.value)) }
        let exact = Dictionary(rules.map { ($0.key, $0.rule) }) { $1 }
        let patterns = rules.filter { isPattern($0.key) }
        func rule(_ key: String) -> Rule? { exact[key] ?? patterns.first { Wildcard.matches($0.key, key) }?.rule }
        for located in items where !located.item.isCondition {
            let item = located.item
            let problem =
                item.key.hasPrefix(HostKey.prefix) ? hostViolation(of: item) : schema?.violation(of: item, rule: rule)
            if let problem { throw .invalid(problem, line: located.lines.lowerBound, key: item.key) }
        }
    }

    private static func hostViolation(of item: ConfigItem) -> String? {
        guard let key = HostKey(key: item.key) else {
            return "a host has no such setting; it has \(HostKey.allCases.map(\.rawValue).joined(separator: ", "))"
        }
        do {
            try key.check(item.value)
            return nil
        } catch {
            return error.reason
        }
    }

    private static func isPattern(_ key: String) -> Bool { key.contains { $0 == "*" || $0 == "?" } }

    private func violation(of item: ConfigItem, rule: (String) -> Rule?) -> String? {
        if let rule = rule(item.key) { return rule.allows(item.value) ? nil : "must be \(rule.wanted)" }
        guard item.key.hasSuffix("]"), let bracket = item.key.unicodeScalars.lastIndex(of: "["),
            let rule = rule(String(item.key[..<bracket]))
        else {
            return "the schema has no such key"
        }
        return rule.example == [] ? nil : "must be \(rule.wanted), not a list"
    }

    private struct Rule {
        private static let types: [(example: SettingValue, wanted: String)] = [
            ("", "text"), (0, "a whole number"), (0.5, "a number"), (true, "true or false"), ([], "a list"),
            (.duration(.zero), "a duration with a unit (ms, s, m, h)"),
        ]

        private(set) var example: SettingValue = ""
        private(set) var wanted: String
        private var choices: Set<String>?
        private var range: ClosedRange<Double>?

        init?(_ text: String) {
            wanted = text
            if text.hasPrefix("one of ") {
                choices = Set(text.trimmingPrefix("one of ").split(separator: ",").map(\.trimmed))
                return
            }
            let name = text.prefix { $0 != " " }
            guard let type = Self.types.first(where: { $0.example.typeName == name }) else { return nil }
            (example, wanted) = type
            let limits = text.dropFirst(name.count).trimmed
            if limits.isEmpty { return }
            let ends = limits.split(separator: "..", omittingEmptySubsequences: false).map(\.trimmed)
            guard ends.count == 2, let low = ends[0].isEmpty ? -.infinity : size(of: ends[0]),
                let high = ends[1].isEmpty ? .infinity : size(of: ends[1]), low <= high
            else { return nil }
            range = low...high
            wanted += " in \(limits)"
        }

        func allows(_ text: String) -> Bool {
            if let range { return size(of: text).map(range.contains) == true }
            return choices?.contains(text) ?? (SettingValue(text, like: example) != nil)
        }

        private func size(of text: String) -> Double? {
            switch SettingValue(text, like: example) {
            case .int(let value): Double(value)
            case .double(let value): value
            case .duration(let value): value / .seconds(1)
            default: nil
            }
        }
    }
}
