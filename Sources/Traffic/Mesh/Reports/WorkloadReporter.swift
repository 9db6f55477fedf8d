import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusResilience
import Foundation
import Logging

/// Keeps a workload's report in the store. It rarely writes unasked, because 10,000 workloads may share one cluster.
final class WorkloadReporter: Sendable {
    private struct State {
        var lease: LeaseID?
        /// The revision of the latest write to `MeshKeys.reportRequest`.
        var requestRevision = Revision.zero
    }

    /// The interval at which the reporter checks whether a report is requested or due.
    static let tick = Duration.seconds(1)
    /// The minimum time after a report, or a failed one, before an unrequested update is written.
    static let minInterval = Duration.seconds(30)
    static let heartbeat = Duration.seconds(180)
    /// How long a report outlives its instance.
    static let leaseSeconds: Int64 = 600
    private static let timeout = Duration.seconds(5)
    /// The timeout of the last report, which delays the shutdown.
    private static let lastTimeout = Duration.seconds(1)

    private let ledger: WorkloadLedger
    private let store: any CoordinationStore
    private let instance = String(UInt64.random(in: 0...UInt64.max), radix: 36)
    private let state = Locked(State())
    private let time: TimeSource
    private let logger: Logger

    init(ledger: WorkloadLedger, store: any CoordinationStore, time: TimeSource, logger: Logger) {
        (self.ledger, self.store, self.time, self.logger) = (ledger, store, time, logger)
    }

    /// - Throws: `CancellationError` only.
    func run() async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await self.listen() }
            group.addTask { try await self.report() }
            defer { group.cancelAll() }
            try await group.next()
        }
    }

    /// Writes the last report. It stays until its lease expires, so a restart does not hide recent plaintext callers.
    func reportStop() async { _ = await write(hasStopped: true, timeout: Self.lastTimeout) }

    private func listen() async throws {
        try await PrefixFollower(store: store, prefix: MeshKeys.reportRequest, time: time).run { update in
            let revision: Revision? =
                switch update {
                case .listed(let list, _, _): list.first?.modRevision
                case .changed(let events, _): events.last?.kv.modRevision
                case .away: nil
                }
            if let revision { state.withLock { $0.requestRevision = revision } }
        }
    }

    private func report() async throws {
        var (last, handled, hasFailed) = (MonotonicTime?.none, Revision.zero, false)
        while true {
            try await time.sleep(for: Self.tick)
            let requested = state.withLock { $0.requestRevision }
            let age = last.map { time.now() - $0 } ?? Self.heartbeat
            let hasChanges = ledger.hasChanges || hasFailed
            let mustReport = requested != handled && (hasChanges || ledger.hasClearCallers)
            handled = requested
            guard mustReport || age >= (hasChanges ? Self.minInterval : Self.heartbeat) else { continue }
            hasFailed = await !write(hasStopped: false, timeout: Self.timeout)
            last = time.now()
        }
    }

    private func write(hasStopped: Bool, timeout: Duration) async -> Bool {
        var report = ledger.makeReport()
        (report.hasStopped, report.answers) = (hasStopped, state.withLock { $0.requestRevision.rawValue })
        do {
            let key = MeshKeys.reports + Bytes("\(report.title)/\(instance)")
            let value = Bytes(try JSONEncoder().encode(report))
            try await Deadline.within(timeout, on: time) {
                _ = try await self.store.put(key, value, lease: self.lease())
            }
            return true
        } catch {
            logger.debug("cannot report to the control plane: \(error)")
            return false
        }
    }

    private func lease() async throws -> LeaseID {
        if let lease = state.withLock({ $0.lease }) {
            do {
                _ = try await store.keepAlive(lease)
                return lease
            } catch let error as CoordinationError where error.code == .leaseNotFound {
                state.withLock { $0.lease = nil }
            }
        }
        let lease = try await store.grantLease(ttlSeconds: Self.leaseSeconds).id
        state.withLock { $0.lease = lease }
        return lease
    }
}
