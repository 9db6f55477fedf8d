import ApusAlerting
import ApusConfig
import ApusTelemetryStore
import Foundation
import TestSupport
import Testing

@testable import ApusConsole

struct AlertPagesTests {
    private static let rules = """
        groups:
        - name: test
          interval: 100ms
          rules:
          - {alert: Always, expr: vector(1), labels: {team: "<xss>"}, annotations: {summary: "<xss> is {{ $value }}"}}
          - {alert: Later, expr: vector(1), for: 1d}
        """

    private func withAlerts(
        _ settings: ConsoleSettings, rules: String = rules, _ body: (inout ConsoleBench) async throws -> Void
    ) async throws {
        let folder = try TemporaryDirectory()
        try rules.write(toFile: folder.file("rules.yml"), atomically: false, encoding: .utf8)
        var alerts: AlertService?
        try await ConsoleBench.run(settings) { sources in
            sources.telemetry = try TelemetryStore(folder: folder.file("data"), logger: ConsoleBench.logger)
            try sources.addAlerts(
                rules: RuleSet(files: [folder.file("rules.yml")], builtIn: false), folder: folder.file("alerts"),
                logger: ConsoleBench.logger)
            alerts = sources.alerts
        } _: { bench in
            try await eventually { alerts?.alerts.count == 2 }
            try await body(&bench)
        }
        withExtendedLifetime(folder) {}
    }

    @Test func `an alert is silenced from its page, and the timeline says by whom`() async throws {
        try await withAlerts(ConsoleBench.settings) { bench in
            #expect(try await bench.text("/alerts").contains(/Always firing &#60;xss&#62; is 1.*Later pending/))
            #expect(try await bench.text("/alerts/rules").contains("1 active 1d vector(1)"))
            let alert = try #require(try await bench.targets(on: "/overview", "/alerts/one").first)
            #expect(try await bench.link("Show runs", on: alert) == nil)
            let form = try #require(try await bench.targets(on: alert, "/alerts/silences?").first)
            for (fields, reason) in [
                (["length": "soon"], "Enter a duration"),
                (["length": "1h", "matchers": "team"], "expected a matcher"),
                (["length": "1h", "matchers": ""], "needs a matcher"),
            ] {
                let rejection = try await bench.post(to: form, fields)
                #expect(rejection.status == 422 && rejection.bodyText.contains(reason))
            }
            #expect(try await bench.post(to: form, ["length": "1h", "comment": "known <xss>"]).status == 303)
            #expect(try await bench.text("/alerts").contains("Always firing silenced"))
            for page in ["/overview", "/alerts", alert, form, "/changes"] {
                #expect(try await !bench.get(page).bodyText.contains("<xss"))
            }

            try await bench.post(to: #require(try await bench.targets(on: "/changes", "/alerts/silences/end").first))
            #expect(try await !bench.text("/alerts").contains("silenced"))
            #expect(try await bench.text("/changes").contains(/end silence \S+ somebody \(console at 127.0.0.1/))
            #expect(try await bench.post(to: "/alerts/silences/end?id=none").status == 404)
            #expect(try await bench.get("/alerts/one?id=none").status == 404)
        }
    }

    @Test func `a read-only user cannot add a silence`() async throws {
        try await withAlerts(ConsoleSettings(hostNames: ["console.test"])) { bench in
            let silence = ["length": "1h", "matchers": "alertname=Always"]
            #expect(try await bench.post(to: "/alerts/silences", silence).status == 401)
            try await bench.signIn("ada", [.read], in: "console")
            #expect(try await bench.post(to: "/alerts/silences", silence).status == 403)
            try await bench.signIn("bob", [.edit], in: "console")
            try await bench.post(to: "/alerts/silences", silence)
            #expect(try await bench.text("/alerts/silences").contains(/mutes 1 now .* bob End/))
        }
    }

    @Test func `an alert about sagas or workflows links to their runs`() async throws {
        let rules = """
            groups:
            - name: test
              interval: 100ms
              rules:
              - {alert: Overdue, expr: apus_saga_overdue or vector(1)}
              - {alert: Failing, expr: 'apus_workflow_total{outcome="failed"} or vector(1)', labels: {workflow: refund}}
            """
        try await withAlerts(ConsoleBench.settings, rules: rules) { bench in
            var links: Set<String> = []
            for alert in try await bench.targets(on: "/alerts", "/alerts/one") {
                let link = try #require(try await bench.link("Show runs", on: alert))
                #expect(try await bench.get(link).status == 200)
                links.insert(link)
            }
            #expect(links == ["/runs/list?type=saga&status=overdue", "/runs/list?status=failed&kind=refund"])
        }
    }
}
