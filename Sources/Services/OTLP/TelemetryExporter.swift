public import ApusObservability
import ApusPrimitives
import ApusResilience
import Foundation
public import Logging
public import ServiceLifecycle

/// Records the spans and log lines of the process while it runs, and sends them and the metrics by OTLP.
///
/// It never blocks or fails. Records that cannot be sent are dropped, and counted in `apus_telemetry_dropped_total`.
/// List it first in a `ServiceGroup`, so that it stops last.
public struct TelemetryExporter: Service {
    /// The interval at which a queue is checked for a full batch.
    private static let tick = Duration.milliseconds(200)

    private let settings: TelemetrySettings
    private let logger: Logger
    private let sink: (@Sendable (TelemetryBatch) async -> Void)?
    private let time = TimeSource.continuous

    /// - Parameter sink: receives all three signals, instead of `settings.destinations`.
    public init(
        settings: TelemetrySettings, logger: Logger = Logger(label: "apus.telemetry"),
        sink: (@Sendable (TelemetryBatch) async -> Void)? = nil
    ) {
        (self.settings, self.logger, self.sink) = (settings, logger.lateBound, sink)
    }

    /// Returns the exporter that the `OTEL_…` variables configure, if any. Call it after `ApusObservability.bootstrap`.
    public static func fromEnvironment() -> [any Service] { fromEnvironment(reportsStop: true) }

    package static func fromEnvironment(reportsStop: Bool) -> [any Service] {
        var settings = TelemetrySettings(environment: ProcessInfo.processInfo.environment)
        settings.reportsStop = reportsStop
        return settings.destinations.isEmpty && settings.warnings.isEmpty
            ? [] : [TelemetryExporter(settings: settings)]
    }

    /// Exports until graceful shutdown or cancellation, and then sends what is left within `flushTimeout`.
    public func run() async throws {
        for warning in settings.warnings {
            logger.warning("invalid setting", metadata: ["setting": "\(warning)"])
        }
        let clients = sink == nil ? connect() : [:]
        let signals = OTLPSignal.allCases.filter { sink != nil || clients[$0] != nil }
        var origin = TelemetryRecorder.origin
        (origin.service, origin.instance) = (settings.service ?? origin.service, settings.instance ?? origin.instance)
        if origin.instance.isEmpty { origin.instance = Self.hostName }
        TelemetryRecorder.origin = origin
        let queue = TelemetryQueue(
            sampling: settings.sampling, spans: signals.contains(.traces), logs: signals.contains(.logs),
            maxBytes: settings.maxQueueBytes)
        TelemetryRecorder.open(queue)
        await withDiscardingTaskGroup { group in
            for signal in signals { group.addTask { await export(signal, from: queue, by: clients[signal]) } }
            try? await gracefulShutdown()
            TelemetryRecorder.close(queue)
        }
        for client in clients.values { await client.close() }
    }

    private static var hostName: String {
        var name = [CChar](repeating: 0, count: 256)
        gethostname(&name, name.count - 1)
        return String(decoding: name.prefix { $0 != 0 }.map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
    }

    private func connect() -> [OTLPSignal: OTLPClient] {
        var clients: [OTLPSignal: OTLPClient] = [:]
        for signal in OTLPSignal.allCases {
            do {
                clients[signal] = try settings.destinations[signal].map { try OTLPClient(signal, to: $0) }
            } catch {
                logger.warning(
                    "cannot export telemetry",
                    metadata: ["signal": "\(signal)", "reason": "\(ErrorText.describe(error))"])
            }
        }
        return clients
    }

    private func export(_ signal: OTLPSignal, from queue: TelemetryQueue, by client: OTLPClient?) async {
        let source = SignalSource(signal: signal, queue: queue)
        let sender = SignalSender(signal: signal, settings: settings, logger: logger, time: time, source: source) {
            batch in
            if let client { return await client.send(batch.otlp(signal, resource: settings.resource)) }
            await sink?(batch)
            return .accepted(rejected: 0, why: "")
        }
        try? await cancelWhenGracefulShutdown {
            let interval = max(signal == .metrics ? settings.metricInterval : settings.batchInterval, .milliseconds(10))
            while true {
                let due = time.now() + interval
                try await sender.sendAll()
                while time.now() < due, !source.hasFullBatch {
                    try await time.sleep(for: signal == .metrics ? due - time.now() : min(Self.tick, due - time.now()))
                }
                try Task.checkCancellation()
            }
        }
        // Flushes after a cancellation too, because the last records of a failing service matter most.
        let reportsStop: Bool = settings.reportsStop && !Task.isCancelled
        await Task {
            try? await Deadline(after: settings.flushTimeout, from: time.now()).run {
                await sender.flush(reportsStop: reportsStop)
            }
        }.value
    }
}
