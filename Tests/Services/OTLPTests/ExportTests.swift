import ApusOTLP
import ApusObservability
import ApusPrimitives
import Foundation
import Logging
import Metrics
import TestSupport
import TestTiers
import Testing
import Tracing

extension RecordingTests {
    struct ExportTests {
        private static func settings(_ collector: OTLPCollector, usesGRPC: Bool) -> TelemetrySettings {
            var settings = TelemetrySettings(
                endpoint: usesGRPC ? collector.grpcURL : collector.httpURL, usesGRPC: usesGRPC)
            (settings.sampling.share, settings.batchInterval) = (1, .milliseconds(20))
            (settings.metricInterval, settings.flushTimeout) = (.seconds(3600), .seconds(60))
            return settings
        }

        private static func dropped(_ reason: String) -> Double {
            let labels: [MetricRecord.Label] = [.init("reason", reason), .init("signal", "traces")]
            let all = ApusObservability.current?.records(of: TelemetryOrigin(service: "")) ?? []
            let found = all.first { $0.name == "apus_telemetry_dropped_total" && $0.labels == labels }
            return if case .counter(let count)? = found?.value { count } else { 0 }
        }

        @Test(.tags(.system), arguments: [false, true], [false, true])
        func `a collector decodes all three signals, also what was left at the shutdown`(
            usesGRPC: Bool, compresses: Bool
        ) async throws {
            try await OTLPCollector.with { collector in
                var settings = Self.settings(collector, usesGRPC: usesGRPC)
                (settings.batchInterval, settings.resource) = (.seconds(3600), [.init("zone", "east")])
                for signal in OTLPSignal.allCases {
                    settings.destinations[signal]?.compresses = compresses
                    settings.destinations[signal]?.headers = ["token": "t"]
                }
                let (label, trace) = ("export.\(usesGRPC).\(compresses)", Locked(""))
                try await exporting(settings) {
                    let span = TraceContext.root()
                    trace.withLock { $0 = span.traceID.description }
                    TraceContext.$current.withValue(span) {
                        withSpan("weigh 🐦", ofKind: .producer) { span in
                            span.attributes["grams"] = 40
                            span.setStatus(SpanStatus(code: .error, message: "too light"))
                            Logger(label: "scale").warning("light\n", metadata: ["bird": "swift"])
                            Metrics.Timer(label: label).recordMilliseconds(3)
                        }
                    }
                }
                let id = trace.withLock { $0 }
                let span = try #require(collector.received("traces").first)
                #expect(span.name == "weigh 🐦" && span.trace == id && span.kind == 4 && span.error == "too light")
                #expect(
                    span.attributes == ["grams": "40"] && span.service == "tests" && span.resource?["zone"] == "east")
                let line = try #require(collector.received("logs").first { $0.trace == id })
                #expect(line.name == "light\n" && line.kind == 13 && line.attributes == ["bird": "swift"])
                let series = collector.received("metrics").last {
                    $0.name == label.replacing(".", with: "_") + "_seconds"
                }
                #expect(series?.value == 1 && series?.trace == id)
                #expect(collector.received("metrics").last?.name == MetricRecord.stopTimeName)
                #expect(collector.received("attempt of logs").first?.attributes == ["token": "t"])
            }
        }

        @Test(.tags(.system), arguments: [false, true])
        func `a retry delay is honored, a timeout is retried, and rejected records are counted`(usesGRPC: Bool)
            async throws
        {
            try await OTLPCollector.with(answers: ["invalid", "partial", "busy", "hang"]) { collector in
                var settings = Self.settings(collector, usesGRPC: usesGRPC)
                settings.destinations[.traces]?.timeout = .seconds(3)
                let before = Self.dropped("rejected")
                try await exporting(settings) {
                    for count in 1...2 {
                        withSpan("lost") { _ in }
                        try await eventually { Self.dropped("rejected") == before + Double(count) }
                    }
                    withSpan("late") { _ in }
                    try await eventually { !collector.received("traces").isEmpty }
                }
                #expect(Set(collector.received("traces").map(\.name)) == ["late"])
                let times = collector.received("attempt of traces").compactMap(\.value)
                #expect(times.count >= 5 && times[3] - times[2] >= 1)
            }
        }

        @Test(arguments: [false, true])
        func `while the collector is unavailable the queue stays bounded, and every span is counted`(usesGRPC: Bool)
            async throws
        {
            var settings = TelemetrySettings(
                endpoint: "http://127.0.0.1:\(try await freePorts(1)[0])", usesGRPC: usesGRPC)
            (settings.sampling.share, settings.batchInterval) = (1, .milliseconds(20))
            (settings.maxQueueBytes, settings.retryFor) = (10_000, .zero)
            let (full, away) = (Self.dropped("queue_full"), Self.dropped("unavailable"))
            try await exporting(settings) {
                for _ in 0..<5000 { withSpan("lost") { _ in } }
                try await eventually { Self.dropped("queue_full") + Self.dropped("unavailable") == full + away + 5000 }
            }
            #expect(Self.dropped("queue_full") > full && Self.dropped("unavailable") > away)
        }

        @Test(.tags(.system))
        func `a destination that cannot work stops nothing, and a cancelled exporter sends the rest`()
            async throws
        {
            try await OTLPCollector.with { collector in
                var settings = Self.settings(collector, usesGRPC: false)
                settings.batchInterval = .seconds(3600)
                settings.destinations[.logs]?.url = "nowhere"
                settings.destinations[.metrics]?.authorityFile = "/no/such/file"
                let exporter = Task { [settings] in try await TelemetryExporter(settings: settings).run() }
                try await eventually { TelemetryRecorder.isOn }
                withSpan("last words") { _ in }
                exporter.cancel()
                try await exporter.value
                #expect(collector.received("traces").first?.name == "last words")
            }
        }
    }
}
