import ApusCoordination
import ApusObservability
import ApusPrimitives
import ApusResilience
import ApusRuntime
import Logging
import Metrics
import ServiceLifecycle

/// Runs the probes and stores the verdicts of a `HealthEvaluator`, on the cluster's oldest `DialectServer`. Two
/// monitors may safely be active, because a verdict applies only to the revision that it was based on.
final class HealthMonitor: Service {
    static let interval = Duration.milliseconds(250)

    private let context: DialectContext
    private let serverID: String
    private let evaluator: Locked<HealthEvaluator>
    private let preserved = Gauge(
        label: "apus_registry_preserved_instances", factory: ApusObservability.lateBoundMetrics)

    /// `serverID` must sort by the server's start time.
    init(_ context: DialectContext, serverID: String) {
        self.context = context
        self.serverID = serverID
        evaluator = Locked(HealthEvaluator(context.settings.selfPreservation))
    }

    func run() async throws {
        try await runUntilShutdown { [self] in
            try await withThrowingDiscardingTaskGroup { group in
                while true {
                    try await context.time.sleep(for: Self.interval)
                    let now = context.time.now()
                    let verdicts = verdicts(at: now)
                    for (key, probe) in evaluator.withLock({ $0.startProbes(at: now) }) {
                        group.addTask {
                            let outcome = await probe.run()
                            self.evaluator.withLock { $0.probed(key, outcome) }
                        }
                    }
                    try await verdicts.concurrently { try await self.store($0) }
                }
            }
        }
    }

    private func verdicts(at now: MonotonicTime) -> [HealthEvaluator.Verdict] {
        let (suspects, total, liveSince) = context.catalog.replica.withLock {
            (self.suspects(in: $0), $0.table.monitoredCount, $0.liveSince ?? now)
        }
        let (before, verdicts, after) = evaluator.withLock {
            (
                $0.silence.preservedCount, $0.evaluate(suspects, total: total, uptime: now - liveSince, at: now),
                $0.silence.preservedCount
            )
        }
        preserved.record(after)
        if before == 0 && after > 0 {
            context.logger.warning(
                "self-preservation: keeping instances that missed their heartbeats together",
                metadata: ["instances": "\(after)"])
        } else if before > 0 && after == 0 {
            context.logger.info("self-preservation has ended")
        }
        return verdicts
    }

    /// Returns none while the store is unavailable or another server is responsible.
    private func suspects(in replica: CatalogReplica) -> [HealthEvaluator.Suspect] {
        let table = replica.table
        let servers = table.services[DialectServer.serviceName, default: [:]].values
        guard replica.liveSince != nil, !servers.contains(where: { $0.dialect == nil && $0.instance.id < serverID })
        else { return [] }
        return table.suspects.compactMap { key in
            guard replica.doubts[key] == nil, let registration = table[key] else { return nil }
            return HealthEvaluator.Suspect(
                registration: registration, beating: Array(table.heartbeats[key, default: [:]].keys))
        }
    }

    private func store(_ verdict: HealthEvaluator.Verdict) async throws {
        guard context.catalog.replica.withLock({ $0.liveSince != nil }) else { return }
        let key = verdict.old.key
        var metadata: Logger.Metadata = ["checked": "\(key.service)/\(key.id)"]
        do {
            guard try await context.catalog.write(verdict.new, as: key, over: verdict.old.revision) else { return }
            context.logger.info(
                "an instance is \(verdict.new?.instance.health.rawValue ?? "deregistered")", metadata: metadata)
        } catch {
            try Task.checkCancellation()
            metadata["error"] = "\(error)"
            context.logger.warning("cannot store the result of a health check", metadata: metadata)
        }
    }
}
