import ApusPromQL
import Foundation
import TestSupport
import Testing

@testable import ApusAlerting

/// A directory of rule files, which both promtool and Apus evaluate.
struct RuleBench {
    static let files = ForeignProgram.tests.appending(path: "Operations/AlertingTests/Files")

    let folder: TemporaryDirectory

    init() throws { folder = try TemporaryDirectory() }

    @discardableResult
    func write(_ name: String, _ text: String) throws -> String {
        try text.write(toFile: folder.file(name), atomically: false, encoding: .utf8)
        return folder.file(name)
    }

    func expectBothPass(_ path: String) async throws {
        #expect(try RuleTestFile(file: path).run() == [])
        let (status, output) = try await ForeignProgram(["promtool", "test", "rules", path]).outcome()
        #expect(status == 0, "\(output.prefix(3_000))")
    }

    /// Writes the results of Apus at each minute as a rule test, which must then pass in promtool and in Apus.
    ///
    /// - Parameter input: the values of each series, one a minute.
    /// - Returns: the alerts that fire at each minute, with the index of their rule.
    @discardableResult
    func compare(rules path: String, input: [(series: String, values: [Double])]) async throws -> [[(
        rule: Int, alert: Alert
    )]] {
        var machines = try RuleSet(files: [path], builtIn: false).groups.map(GroupMachine.init)
        var store = MemorySeries(
            try input.map {
                Series(
                    labels: try Labels(parsing: $0),
                    samples: $1.enumerated().map { Sample(time: Int64($0) * 60_000, value: $1) })
            })
        var (firing, alertTests, queryTests) = ([[(rule: Int, alert: Alert)]](), [[String: Any]](), [[String: Any]]())
        for minute in input[0].values.indices {
            let time = Int64(minute) * 60_000
            for index in machines.indices {
                store.append(machines[index].evaluate(in: TemplateScope(source: store, time: time)).series)
            }
            let rules = machines.flatMap(\.rules)
            let alerts = rules.enumerated().flatMap { index, rule in
                rule.alerts.filter { $0.state == .firing }.map { (rule: index, alert: $0) }
            }
            firing.append(alerts)
            for name in Set(rules.map(\.rule.name)).sorted() {
                let expected = alerts.map(\.alert).filter { $0.name == name }.map {
                    ["exp_labels": $0.labels.dictionary, "exp_annotations": $0.annotations]
                }
                alertTests.append(["eval_time": "\(minute)m", "alertname": name, "exp_alerts": expected])
            }
            let samples = try QueryEngine().instant(Query("ALERTS"), at: time, in: store).samples ?? []
            queryTests.append([
                "eval_time": "\(minute)m", "expr": "ALERTS",
                "exp_samples": samples.map { ["labels": "\($0.labels)", "value": 1] as [String: Any] },
            ])
        }
        let series = input.map { series, values in
            [
                "series": series,
                "values": values.map { Sample(time: 0, value: $0).isStale ? "stale" : "\($0)" }.joined(separator: " "),
            ]
        }
        let test: [String: Any] = [
            "interval": "1m", "input_series": series, "alert_rule_test": alertTests, "promql_expr_test": queryTests,
        ]
        let json = try JSONSerialization.data(
            withJSONObject: ["rule_files": [path], "tests": [test]] as [String: Any], options: .withoutEscapingSlashes)
        try await expectBothPass(write("test.json", String(decoding: json, as: UTF8.self)))
        return firing
    }
}
