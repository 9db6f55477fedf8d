import ApusDocuments
package import ApusPromQL
import Foundation

/// Tests of rules, in the format of `promtool test rules`.
package struct RuleTestFile {
    /// The version of Prometheus whose results the rules and queries give.
    package var promQLVersion: PromQLVersion = .v2
    private var groups: [RuleGroup]
    private let interval: Int64
    private let cases: [RuleTestCase]

    /// Reads the file and the rules that it names.
    ///
    /// - Throws: `AlertingError` with file and line.
    package init(file: String) throws(AlertingError) {
        self = try AlertingError.reading { try Self(PolicyNode.document(at: file)) }
    }

    private init(_ node: PolicyNode) throws {
        let fields = try PolicyFields(
            node, allowing: ["rule_files", "evaluation_interval", "group_eval_order", "tests", "fuzzy_compare"])
        let interval = try fields["evaluation_interval"]?.milliseconds(minimum: 1) ?? 60_000
        let order = try fields["group_eval_order"]?.strings() ?? []
        self.interval = interval
        groups = try RuleSet(PolicyText.read(fields.list("rule_files").flatMap(Self.files))).groups
        groups.sort { order.firstIndex(of: $0.name) ?? 0 < order.firstIndex(of: $1.name) ?? 0 }
        cases = try fields.require("tests").list().map { try RuleTestCase($0, evaluationInterval: interval) }
    }

    /// How many expectations there are.
    package var count: Int { cases.reduce(0) { $0 + $1.alerts.count + $1.queries.count } }

    /// - Returns: a text for each expectation that does not hold, with its file and line.
    package func run() -> [String] { cases.flatMap(run) }

    /// As in promtool, every group is evaluated at each interval, and sees the samples up to then.
    private func run(_ test: RuleTestCase) -> [String] {
        var (machines, store, scope, failures) = (groups.map(GroupMachine.init), MemorySeries(), test.scope, [String]())
        scope.engine.subqueryStepMilliseconds = interval
        scope.engine.version = promQLVersion
        var waiting = test.input.map { $0.samples[...] }
        for time in stride(from: 0, through: test.end, by: Int(interval)) {
            // Releasing the scope's reference avoids a copy-on-write of the store for each sample.
            scope.source = MemorySeries()
            for index in waiting.indices {
                let due = waiting[index].prefix { $0.time <= time }
                store.append([Series(labels: test.input[index].labels, samples: Array(due))])
                waiting[index].removeFirst(due.count)
            }
            for index in machines.indices {
                (scope.source, scope.time) = (store, time)
                let series = machines[index].evaluate(in: scope).series
                scope.source = MemorySeries()
                store.append(series)
            }
            let at = PrometheusDuration.text(milliseconds: time)
            let errors = machines.flatMap(\.rules).compactMap { rule in
                rule.error.map { "\(rule.rule.origin): \(rule.rule.name) fails at \(at): \($0)" }
            }
            guard errors.isEmpty else { return failures + errors }
            for expectation in test.alerts where (time..<time + interval).contains(expectation.time) {
                failures += expectation.check(machines.flatMap(\.alerts))
            }
        }
        return failures + test.queries.flatMap { $0.check(scope.engine, store) }
    }

    private static func files(_ node: PolicyNode) throws -> [String] {
        var found = glob_t()
        defer { globfree(&found) }
        let pattern = try node.path()
        guard glob(pattern, 0, nil, &found) == 0 else { throw node.error("no file matches \(pattern.quoted)") }
        return (0..<Int(found.gl_pathc)).compactMap { found.gl_pathv[$0].map { String(cString: $0) } }
    }
}
