import ApusOTLP
import ApusObservability
import ApusPrimitives
import Logging
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

/// Recording is process-wide, so these tests run one at a time.
@Suite(.tags(.heavy), .serialized) enum RecordingTests {}

/// Runs `body` beside `services`, and stops them gracefully.
func running(_ services: [any Service], _ body: () async throws -> Void) async throws {
    let group = ServiceGroup(services: services, logger: Logger(label: "test"))
    async let ended: Void = group.run()
    try await body()
    await group.triggerGracefulShutdown()
    try await ended
}

/// Runs `body` while an exporter is running.
func exporting(
    _ settings: TelemetrySettings, sink: (@Sendable (TelemetryBatch) async -> Void)? = nil,
    _ body: () async throws -> Void
) async throws {
    ApusObservability.bootstrap(service: "tests", logLevel: .notice) { _ in }
    try await running([TelemetryExporter(settings: settings, sink: sink)]) {
        try await eventually { TelemetryRecorder.isOn }
        try await body()
    }
}

/// Returns everything that is recorded while `body` runs.
func recorded(_ sampling: TraceSampling, _ body: () async throws -> Void) async throws -> TelemetryBatch {
    var settings = TelemetrySettings()
    settings.sampling = sampling
    let all = Locked(TelemetryBatch())
    let sink: @Sendable (TelemetryBatch) -> Void = { batch in
        all.withLock {
            ($0.spans, $0.logs) = ($0.spans + batch.spans, $0.logs + batch.logs)
            if !batch.metrics.isEmpty { $0.metrics = batch.metrics }
        }
    }
    settings.flushTimeout = .seconds(60)
    try await exporting(settings, sink: sink, body)
    return all.withLock { $0 }
}

extension TelemetryBatch {
    /// The service and name of each span, prefixed by those of its ancestors, and sorted.
    var paths: [String] {
        func path(_ span: SpanRecord) -> String {
            let parent = span.parentSpanID.map { id in spans.first { $0.spanID == id }.map(path) ?? "?" }
            return (parent.map { "\($0) > " } ?? "") + "\(span.origin.service): \(span.name)"
        }
        return spans.map(path).sorted()
    }
}
