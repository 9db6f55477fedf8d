import ApusAlerting
import ApusObservability
import ApusTelemetryStore
import Foundation
import TestSupport
import Testing

@testable import ApusConsole

/// The requests are those of Grafana's Prometheus data source and of its alerting pages.
struct GrafanaTests {
    @Test func `pushed metrics have metadata and exemplars, and lists have a limit`() async throws {
        try await APIBench.run { bench in
            let now: Int64 = bench.store.nowUnixNanoseconds
            let record = MetricRecord(
                origin: TelemetryOrigin(service: "order", instance: "a"), name: "wait", help: "The wait.",
                value: .histogram(bounds: [1, 2], counts: [0, 1, 0], sum: 1.5), unixNanoseconds: now,
                exemplars: [MetricRecord.Exemplar(value: 1.5, unixNanoseconds: now, traceID: APIBench.trace)])
            try await bench.store.ingest(TelemetryBatch(metrics: [record]))
            #expect(try await bench.data("query", ["query": "1+1", "time": "4"]).contains(#"[4,"2"]"#))
            let build: String = try await bench.data("status/buildinfo")
            #expect(build.contains(#""version":"2.42.0""#) && !build.contains("features"))
            #expect(
                try await bench.data("metadata", ["metric": "wait"])
                    == #"{"wait":[{"help":"The wait.","type":"histogram","unit":""}]}"#)
            let form: [UInt8] = Array("query=histogram_quantile(0.9,rate(wait_bucket[1m]))&start=0".utf8)
            let exemplars: String = try await bench.send("POST /api/v1/query_exemplars", body: form).bodyText
            let start: String =
                #""data":[{"seriesLabels":{"__name__":"wait_bucket","instance":"a","job":"order","le":"2"}"#
            #expect(exemplars.contains(start) && exemplars.contains(#""trace_id":"\#(APIBench.trace)""#))
            #expect(try await bench.data("query_exemplars", ["query": "wait_bucket{le='1'}"]) == "")
            #expect(try await bench.data("query_exemplars", ["query": "wait_bucket", "end": "1"]) == "")
            let limited: String = try await bench.send("GET /api/v1/label/le/values?limit=2").bodyText
            #expect(limited.contains(#"["+Inf","1"],"warnings":["#))
            #expect(try await bench.data("rules") == #"{"groups":[]}"#)
        }
    }

    @Test func `rules and alerts are listed with their state`() async throws {
        let folder = try TemporaryDirectory()
        let text: String = """
            groups:
            - name: g
              interval: 1m
              rules:
              - {record: one, expr: vector(1)}
              - {alert: Waits, expr: one, for: 1h, labels: {team: a}, annotations: {text: 'is {{ $value }}'}}
            """
        try text.write(toFile: folder.file("rules.yml"), atomically: false, encoding: .utf8)
        let rules = try RuleSet(files: [folder.file("rules.yml")], builtIn: false)
        func prepare(_ sources: inout ConsoleSources) throws {
            try sources.addAlerts(rules: rules, folder: folder.file("alerts"), logger: ConsoleBench.logger)
        }
        try await APIBench.run(prepare: prepare) { bench in
            try await eventually { try await bench.data("alerts").contains("Waits") }
            let alert: String =
                #"{"text":"is 1"},"labels":{"alertname":"Waits","team":"a"},"state":"pending","value":"1"}"#
            #expect(try await bench.data("alerts").contains(alert))
            let all: String = try await bench.data("rules")
            let parts: [String] = [
                alert, #""duration":3600"#, #""health":"ok""#, #"rules.yml","interval":60"#, #""type":"recording""#,
            ]
            for part in parts { #expect(all.contains(part)) }
            for filter in [["type": "alert"], ["rule_name[]": "Waits"], ["match[]": "{team='a'}"]] {
                let some: String = try await bench.data("rules", filter)
                #expect(some.contains("alerting") && !some.contains("recording"))
            }
            #expect(try await !bench.data("rules", ["exclude_alerts": "true"]).contains("activeAt"))
            #expect(try await bench.data("rules", ["rule_group[]": "other"]) == #"{"groups":[]}"#)
        }
        withExtendedLifetime(folder) {}
    }
}
