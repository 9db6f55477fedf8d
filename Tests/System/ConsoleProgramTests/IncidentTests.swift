import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.prove, .heavy)) struct IncidentTests {
    /// The built-in rule `SlowCalls`, with its durations shortened from minutes to seconds.
    private static let rules = """
        groups:
        - name: bank
          interval: 1s
          rules:
          - alert: BankIsSlow
            expr: >-
              sum by (service) (rate(rpc_server_call_duration_seconds_sum{method="shop.Payments.Charge"}[10s]))
              / sum by (service) (rate(rpc_server_call_duration_seconds_count{method="shop.Payments.Charge"}[10s])) > 1.5
            labels: {severity: critical}
            annotations:
              summary: "A charge takes {{ $value | humanizeDuration }}."
        """

    @Test func `in Chromium, an alert leads to a trace, a log line and the setting, which is reverted`() async throws {
        let folder = try TemporaryDirectory()
        try Self.rules.write(toFile: folder.file("rules.yml"), atomically: false, encoding: .utf8)
        let shop = try BackgroundProgram([
            TestSecret.variable, "OTEL_METRIC_EXPORT_INTERVAL=1000", "APUS_RULES=\(folder.file("rules.yml"))",
            try BuiltProgram.url("shop").path,
            "--port", "0", "--console", "0", "--data", folder.file("data"),
        ])
        try await shop.wait(for: "Ctrl-C")
        let addresses = try [/console is at http:\S+:(\d+):/, /open at (http:\S+)/, /dashboard-1 +(http:\S+)/].map {
            String(try #require(shop.output.firstMatch(of: $0)).1)
        }

        let script = ForeignProgram.tests.appending(path: "System/Peers/Dialects/console_incident.py").path
        let browser = try BackgroundProgram(
            ["python3", "-B", script] + addresses + [folder.file("data/console/token"), TestSecret.value])
        try await eventually(within: .seconds(900)) { !browser.isRunning }
        #expect(browser.output.contains("finished"), "\(browser.output)")
        #expect(try await shop.end() == 0)
    }
}
