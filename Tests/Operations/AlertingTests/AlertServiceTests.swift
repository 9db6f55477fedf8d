import ApusAlerting
import ApusPrimitives
import ApusPromQL
import Foundation
import Logging
import TestSupport
import TestTiers
import Testing

@Suite struct AlertServiceTests {
    /// A source with one gauge, whose value a test sets. A value of nil makes queries fail.
    private final class Gauge: SeriesSource {
        let value = Locked<Double?>(0)
        let recorded = Locked<Set<String>>([])

        func series(matching matchers: [LabelMatcher], from: Int64, to: Int64) throws -> [Series] {
            guard let value = value.withLock({ $0 }) else { throw CancellationError() }
            let labels = Labels(name: "errors", ["service": "order"])
            return matchers.matches(labels) ? [Series(labels: labels, samples: [Sample(time: to, value: value)])] : []
        }
    }

    private static let rules = """
        groups:
        - name: g
          interval: 20ms
          rules:
          - {record: 'order:errors', expr: errors}
          - {alert: Errors, expr: 'order:errors > 0', for: 50ms, annotations: {summary: '{{ $value }} errors'}}
        """

    private let gauge = Gauge()

    private func service(_ bench: RuleBench, routing: AlertRouting = .none) throws -> AlertService {
        var settings = AlertSettings()
        settings.externalURL = "https://console.example.com"
        return try AlertService(
            rules: RuleSet(files: [bench.write("rules.yml", Self.rules)], builtIn: false), routing: routing,
            source: gauge,
            folder: bench.folder.file("alerts"), settings: settings,
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
            record: { [gauge] series in gauge.recorded.withLock { $0.formUnion(series.map(\.labels.name)) } },
            changes: { from, to in
                [
                    RecentChange(time: from - 1, who: "bob", what: "long ago"),
                    RecentChange(time: to - 1_000, who: "ann", what: "set order.timeout", link: "/config/order"),
                ]
            })
    }

    private func running(_ service: AlertService, _ body: (AlertService) async throws -> Void) async throws {
        try await withThrowingTaskGroup { tasks in
            tasks.addTask { await service.run() }
            try await body(service)
            tasks.cancelAll()
        }
    }

    @Test func `an alert says what was changed, survives a restart without a second notice, and is resolved`()
        async throws
    {
        try await Receivers.run { peers in
            let text = """
                route: {receiver: team, group_by: [service], group_wait: 0s, group_interval: 10ms}
                receivers: [{name: team, webhook_configs: [{url: '\(peers.webhook)/200'}]}]
                """
            let routing = try AlertRouting(file: peers.bench.write("routing.yml", text))
            gauge.value.withLock { $0 = 3 }
            var first: [Alert] = []
            try await running(service(peers.bench, routing: routing)) { service in
                try await eventually { service.deliveries.map(\.error) == [nil] }
                first = service.alerts
            }
            #expect(first.map { $0.changes.map(\.who) } == [["ann"]])
            #expect(gauge.recorded.withLock { $0 } == ["order:errors", "ALERTS", "ALERTS_FOR_STATE"])
            try await running(service(peers.bench, routing: routing)) { service in
                try await eventually { service.rules.allSatisfy { $0.evaluatedAt != nil } }
                #expect(service.alerts == first)
                gauge.value.withLock { $0 = 0 }
                try await eventually { !service.deliveries.isEmpty }
                #expect(service.alerts == [] && service.history.map(\.id) == first.map(\.id))
            }
            let bodies = try peers.received("webhook").compactMap { $0["body"] }
            try #require(bodies.count == 2)
            for part in [
                #""version":"4""#, #""status":"firing""#, #""groupKey":"{}:{service=\"order\"}""#,
                #""summary":"3 errors""#,
                #"Z ann: set order.timeout https://console.example.com/config/order""#,
                #""endsAt":"0001-01-01T00:00:00Z""#,
            ] {
                #expect(bodies[0].contains(part))
            }
            #expect(bodies[1].contains(#""status":"resolved""#) && !bodies[1].contains("firing"))
        }
    }

    @Test(.tags(.system)) func `a mail server that stalls does not hold up another receiver`() async throws {
        let bench = try RuleBench()
        try await MailServer.run { server in
            try server.respond(["DELAY": "600"])
            let text = """
                route: {receiver: team, group_wait: 0s, group_interval: 10ms}
                receivers:
                - name: team
                  command_configs: [{command: [tee, '\(bench.folder.file("got"))']}]
                  email_configs: [{to: a@x, from: b@x, smarthost: '127.0.0.1:\(server.port)', require_tls: false, timeout: 1s}]
                """
            let routing = try AlertRouting(file: bench.write("routing.yml", text))
            try await running(service(bench, routing: routing)) { _ in
                for (value, status) in [(1.0, "firing"), (0, "resolved")] {
                    gauge.value.withLock { $0 = value }
                    try await eventually {
                        (try? String(contentsOfFile: bench.folder.file("got"), encoding: .utf8))?.contains(status)
                            == true
                    }
                }
            }
        }
    }

    @Test func `a silence is on disk when it is acknowledged`() async throws {
        let bench = try RuleBench()
        let end = Int64(Date().timeIntervalSince1970 + 3_600) * 1_000
        let silence = try await service(bench).addSilence(
            AlertMatchers(parsing: "service=order"), endsAt: end, createdBy: "ann", comment: "known")
        gauge.value.withLock { $0 = 1 }
        try await running(service(bench)) { service in
            #expect(service.silences == [silence])
            try await eventually { service.alerts.map(\.silencedBy) == [[silence.id]] }
            try await service.expireSilence(silence.id, by: "bob")
            #expect(service.alerts.map(\.silencedBy) == [[]] && service.silences.map(\.expiredBy) == ["bob"])
            let error = await #expect(throws: AlertingError.self) { try await service.expireSilence("none", by: "bob") }
            #expect(error?.code == .notFound)
        }
    }

    @Test func `a store that fails is shown at the rule, and resolves nothing`() async throws {
        let bench = try RuleBench()
        gauge.value.withLock { $0 = 1 }
        try await running(service(bench)) { service in
            try await eventually { service.alerts.map(\.state) == [.firing] }
            gauge.value.withLock { $0 = nil }
            try await eventually { service.rules.allSatisfy { $0.error != nil } }
            #expect(service.alerts.map(\.state) == [.firing] && service.history == [])
        }
    }

    @Test func `a damaged file is set aside, and a newer file or a directory in use is rejected`() throws {
        let bench = try RuleBench()
        try FileManager.default.createDirectory(atPath: bench.folder.file("alerts"), withIntermediateDirectories: true)
        try bench.write("alerts/alerts.json", "{\"vers")
        try withExtendedLifetime(service(bench)) { _ = #expect(throws: AlertingError.self) { try service(bench) } }
        #expect(FileManager.default.fileExists(atPath: bench.folder.file("alerts/alerts.json.damaged")))
        try bench.write("alerts/silences.json", #"{"version": 2}"#)
        #expect(#expect(throws: AlertingError.self) { try service(bench) }?.description.contains("format 2") == true)
    }
}
