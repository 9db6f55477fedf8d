package import ApusDocuments
import ApusPromQL

/// Recording and alerting rules whose queries and templates were checked.
package struct RuleSet: Sendable {
    private(set) var groups: [RuleGroup] = []

    /// Reads Prometheus rule files and service level files. For a directory, it reads the YAML and JSON files in it.
    ///
    /// - Parameter builtIn: whether the platform's own rules come first. A group of a file replaces the built-in group
    ///   with its name.
    /// - Throws: `AlertingError` with a line for each mistake: file, line, and what was probably meant.
    package init(files: [String] = [], builtIn: Bool = true) throws(AlertingError) {
        self = try AlertingError.reading { try Self(PolicyText.read(files)) }
        guard builtIn else { return }
        let own = try AlertingError.reading { try Self([PlatformRules.file, ServerRules.file]) }
        groups = own.groups.filter { group in !groups.contains { $0.name == group.name } } + groups
    }

    init(_ texts: [PolicyText]) throws {
        var problems: [String] = []
        for text in texts {
            do { try read(text, problems: &problems) } catch { problems.append("\(error)") }
        }
        guard problems.isEmpty else { throw PolicyError(problems: problems) }
    }

    /// Returns the set with the groups of `text` added, except those whose names it already has.
    package func adding(_ text: PolicyText) throws(AlertingError) -> RuleSet {
        var result = self
        let more = try AlertingError.reading { try Self([text]) }
        result.groups += more.groups.filter { group in !groups.contains { $0.name == group.name } }
        return result
    }

    /// The number of rules in all groups.
    package var ruleCount: Int { groups.reduce(0) { $0 + $1.rules.count } }

    /// The rules as one Prometheus rule file, with service levels expanded.
    package var yaml: String {
        var (lines, seen) = ([groups.isEmpty ? "groups: []" : "groups:"], [String: Int]())
        func add(_ key: String, _ milliseconds: Int64?) {
            if let milliseconds, milliseconds > 0 {
                lines.append("\(key): \(PrometheusDuration.text(milliseconds: milliseconds))")
            }
        }
        for group in groups {
            // Two files may have groups of the same name, but one file may not.
            seen[group.name, default: 0] += 1
            lines.append(
                "- name: " + (group.name + (seen[group.name].flatMap { $0 > 1 ? " (\($0))" : nil } ?? "")).quoted)
            add("  interval", group.interval)
            add("  query_offset", group.queryOffset)
            if group.limit > 0 { lines.append("  limit: \(group.limit)") }
            lines.append(group.rules.isEmpty ? "  rules: []" : "  rules:")
            for rule in group.rules {
                lines += [
                    "  - \(rule.isAlerting ? "alert" : "record"): \(rule.name.quoted)",
                    "    expr: \(Self.scalar(rule.expression))",
                ]
                add("    for", rule.hold)
                add("    keep_firing_for", rule.keepFiring)
                for (key, fields) in [("labels", rule.labels), ("annotations", rule.annotations)] where !fields.isEmpty
                {
                    lines += ["    \(key):"] + fields.map { "      \($0.name.asLabelName): \(Self.scalar($0.text))" }
                }
            }
        }
        return lines.joined(separator: "\n") + "\n"
    }

    /// Prefers single quotes, which need no backslash escapes.
    private static func scalar(_ text: String) -> String {
        text.unicodeScalars.allSatisfy { (" "..."~").contains($0) && $0 != "'" } ? "'\(text)'" : text.quoted
    }

    private mutating func read(_ text: PolicyText, problems: inout [String]) throws {
        guard let document = try PolicyNode.document(in: text) else { return }
        let fields = try PolicyFields(document, allowing: ["groups", "service_levels"])
        var origins: [String: String] = [:]
        for (node, isLevel) in try fields.list("groups").map({ ($0, false) })
            + fields.list("service_levels").map({ ($0, true) })
        {
            do {
                let group = try isLevel ? ServiceLevel(node).group() : RuleGroup(node, problems: &problems)
                if let first = origins.updateValue(node.origin, forKey: group.name) {
                    throw node.error("the name \(group.name.quoted) is used at \(first) already")
                }
                groups.append(group)
            } catch {
                problems.append("\(error)")
            }
        }
    }
}

extension RuleGroup.Rule {
    var expression: String { String(query.description.unicodeScalars[...].trimmed) }
}
