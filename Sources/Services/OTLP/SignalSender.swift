import ApusGRPC
import ApusObservability
import ApusPrimitives
import ApusResilience
import CoreMetrics
import Logging

/// Sends the batches of one signal to their collector, one at a time, and counts the dropped records.
struct SignalSender: Sendable {
    /// The cap on a retry delay that the collector requests.
    private static let maxRetryDelay = Duration.seconds(300)
    private static let backoff = ConnectionBackoff(initial: .milliseconds(250), multiplier: 2, maximum: .seconds(5))

    let signal: OTLPSignal
    let settings: TelemetrySettings
    let logger: Logger
    let time: TimeSource
    let source: SignalSource
    let send: @Sendable (TelemetryBatch) async -> OTLPClient.Outcome

    /// The batches that were taken from the source, and are neither sent nor dropped yet.
    let held = Locked<[TelemetryBatch]>([])
    /// The last warning that was logged, so that an outage is logged only once.
    let lastWarning = Locked<String?>(nil)

    /// Sends the source's next batches, with retries.
    ///
    /// - Throws: `CancellationError`; `flush` then sends the rest.
    func sendAll() async throws {
        let batches = source.take()
        held.withLock { $0 = batches }
        for batch in batches { try await deliver(batch) }
        count(dropped: source.takeDropped(), because: "queue_full")
    }

    /// Makes one attempt for each remaining batch, until the collector is unavailable.
    func flush(reportsStop: Bool) async {
        var batches = signal == .metrics ? source.take() : held.withLock { $0 } + source.take()
        if signal == .metrics, reportsStop {
            if batches.isEmpty { batches = [TelemetryBatch()] }
            batches[batches.count - 1].metrics.append(SignalSource.stopRecord)
        }
        while !batches.isEmpty {
            let batch = batches.removeFirst()
            let result = await send(batch)
            settle(batch, result)
            if case .tryAgain(_, let why) = result { return report("the last telemetry could not be sent", why) }
            if batches.isEmpty, signal != .metrics { batches = source.take() }
        }
    }

    private func deliver(_ batch: TelemetryBatch) async throws {
        // Metrics are retried for at most one interval, because the next reading supersedes this one.
        let end =
            time.now() + (signal == .metrics ? min(settings.retryFor, settings.metricInterval) : settings.retryFor)
        var random = SystemRandomNumberGenerator()
        for failures in 1... {
            let result = await send(batch)
            guard case .tryAgain(let asked, let why) = result else { return settle(batch, result) }
            try Task.checkCancellation()
            report("the collector is unavailable", why)
            count(dropped: source.takeDropped(), because: "queue_full")
            let delay = max(
                Self.backoff.delay(afterFailures: failures, using: &random), min(asked ?? .zero, Self.maxRetryDelay))
            let givesUp = time.now() + delay > end
            if givesUp { settle(batch, result) }
            try await time.sleep(for: delay)
            if givesUp { return }
        }
    }

    private func count(dropped: Int, because reason: String) {
        guard dropped > 0 else { return }
        Counter(label: "apus_telemetry_dropped_total", dimensions: [("signal", signal.rawValue), ("reason", reason)])
            .increment(by: dropped)
    }

    private func settle(_ batch: TelemetryBatch, _ result: OTLPClient.Outcome) {
        held.withLock { $0 = Array($0.dropFirst()) }
        switch result {
        case .accepted(let rejected, let why):
            let rejected = min(rejected, batch.count)
            Counter(label: "apus_telemetry_sent_total", dimensions: [("signal", signal.rawValue)])
                .increment(by: batch.count - rejected)
            count(dropped: rejected, because: "rejected")
            if rejected > 0 { return report("the collector rejects some records", why) }
            if lastWarning.withLock({ exchange(&$0, with: nil) }) != nil {
                logger.notice("the collector has recovered", metadata: ["signal": "\(signal)"])
            }
        case .tryAgain: count(dropped: batch.count, because: "unavailable")
        case .rejected(let why):
            count(dropped: batch.count, because: "rejected")
            report("the collector rejects telemetry", why)
        }
    }

    private func report(_ message: String, _ why: String) {
        guard lastWarning.withLock({ exchange(&$0, with: message) }) != message else { return }
        var metadata: Logger.Metadata = ["signal": "\(signal)", "reason": "\(why)"]
        // The rest of the URL may hold a secret.
        if let address = settings.destinations[signal].flatMap({ OTLPAddress($0.url) }) {
            metadata["collector"] = "\(HostPort(host: address.host, port: address.port))"
        }
        logger.warning("\(message)", metadata: metadata)
    }
}
