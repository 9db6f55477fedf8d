import ApusPromQL
import Testing

@testable import ApusAlerting

struct AlertReloadTests {
    private let bench: RuleBench

    init() throws { bench = try RuleBench() }

    private func rules(_ names: String...) throws -> RuleSet {
        let list: String = names.map { "{alert: \($0), expr: vector(1)}" }.joined(separator: ", ")
        return try RuleSet(files: [bench.write("rules.yml", "groups: [{name: g, rules: [\(list)]}]")], builtIn: false)
    }

    private func routing(_ receiver: String) throws -> AlertRouting {
        let text: String = """
            route: {receiver: \(receiver), group_wait: 0s, group_interval: 1s}
            receivers: [{name: \(receiver), webhook_configs: [{url: 'http://127.0.0.1:1'}]}]
            """
        return try AlertRouting(file: bench.write("routing.yml", text))
    }

    @Test func `a reload keeps the alerts of the remaining rules, and notifies only of what changed`() throws {
        var state = AlertState(
            try rules("Kept", "Gone"), routing: try routing("a"), silences: .init(), saved: nil, at: 0)
        var group: GroupMachine = state.groups[0]
        _ = group.evaluate(in: TemplateScope(source: MemorySeries(), time: 0, externalURL: ""))
        state.evaluated(group, index: 0, resolved: [], at: 0)
        func notify(at now: Int64) -> [String] {
            let notices: [Notice] = state.flush(at: now)
            for notice in notices { state.notices.finished(notice, failed: [], at: now) }
            return notices.map(\.receiver)
        }
        #expect(notify(at: 0) == ["a"])

        #expect(state.replace(rules: try rules("New", "Gone", "Kept"), at: 1_000).isEmpty)
        state.replace(routing: try routing("a"), at: 1_000)
        #expect(state.alerts.map(\.activeAt) == [0, 0])
        #expect(notify(at: 2_000) == [])

        let stale: [Series] = state.replace(rules: try rules("Kept"), at: 3_000)
        #expect(stale.map { $0.labels["alertname"] } == ["Gone", "Gone"])
        #expect(state.history.map { $0.labels["alertname"] } == ["Gone"])
        #expect(notify(at: 4_000) == ["a"])

        state.replace(routing: try routing("b"), at: 5_000)
        #expect(notify(at: 6_000) == ["b"])
    }
}
