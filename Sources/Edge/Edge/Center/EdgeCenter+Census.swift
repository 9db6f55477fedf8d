import ApusCoordination
import ApusFleet
import ApusKV
import ApusPrimitives
import ApusResilience
import ApusRuntime
import Foundation
import Logging

extension EdgeCenter {
    /// A center's state between two rounds of statistics. Its times are in memory, so a restart only delays a verdict.
    private struct Watch {
        let id = UInt64.random(in: 0 ... .max)
        var lease: LeaseID?
        var written: FleetCensus?
        var trial: (version: Int, since: MonotonicTime)?
        var silentSince: MonotonicTime?
        var lastEvent: String?
    }

    /// How long the statistics of a dead center remain in the store.
    private static let leaseSeconds: Int64 = 6

    private var censusPrefix: String { settings.prefix + "census/" }

    /// Publishes this center's node statistics, and evaluates the canary on those of all centers, until cancelled.
    func watchOverFleet() async throws {
        var watch = Watch(lastEvent: ledger.state.history.last)
        let task = PeriodicTask("syncing the fleet's state with the store", logger: logger) { [settings] _ in
            settings.censusInterval
        }
        await task.run {
            defer {
                if let event = ledger.state.history.last, exchange(&watch.lastEvent, with: event) != event {
                    logger.notice("\(event)")
                }
            }
            try await revocations.refresh()
            try await ledger.refresh()
            try await publishCensus(&watch)
            try await evaluateTrial(&watch)
            EdgeMetrics.recordStoreContact()
        }
        throw CancellationError()
    }

    func census(running: Int) async throws -> (census: FleetCensus, centers: Int) {
        let entries = try await store.list(prefix: Bytes(censusPrefix)).kvs
        var sum = FleetCensus(running: running)
        for entry in entries { sum.add(try JSONDecoder().decode(FleetCensus.self, from: Data(entry.value.array))) }
        return (sum, entries.count)
    }

    /// Counts both groups when a canary starts, so that nodes that the model crashes immediately count as missing.
    func enroll(for state: FleetState) {
        guard state.trial != nil, enrolled.withLock({ $0.running < state.copy.running }) else { return }
        let names = listener.health.keys
        let chosen = names.count(where: state.chooses)
        enrolled.withLock {
            if $0.running < state.copy.running { $0 = (state.copy.running, chosen, names.count - chosen) }
        }
    }

    private func publishCensus(_ watch: inout Watch) async throws {
        let state = ledger.state
        enroll(for: state)
        var census = FleetCensus(running: state.copy.running)
        for (name, health) in listener.health.sorted(by: { $0.key < $1.key }) {
            census.count(name, health, in: state, revocations: revocations.value)
        }
        EdgeMetrics.record(census, in: state)
        let enrolled = enrolled.withLock { $0 }
        if enrolled.running == census.running {
            (census.trial.enrolled, census.rest.enrolled) = (enrolled.trial, enrolled.rest)
        }
        if let lease = watch.lease {
            do {
                _ = try await store.keepAlive(lease)
            } catch let error as CoordinationError where error.code == .leaseNotFound {
                (watch.lease, watch.written) = (nil, nil)
            }
        }
        if watch.lease == nil { watch.lease = try await store.grantLease(ttlSeconds: Self.leaseSeconds).id }
        guard census != watch.written, let lease = watch.lease else { return }
        try await store.put(Bytes(censusPrefix + "\(watch.id)"), Bytes(try JSONEncoder().encode(census)), lease: lease)
        watch.written = census
    }

    private func evaluateTrial(_ watch: inout Watch) async throws {
        let state = ledger.state
        guard let trial = state.trial else { return }
        let (census, now) = (try await census(running: state.copy.running).census, TimeSource.continuous.now())
        if watch.trial?.version != census.running { (watch.trial, watch.silentSince) = ((census.running, now), nil) }
        watch.silentSince = trial.isSilent(census) ? watch.silentSince ?? now : nil
        let (age, silentFor) = (now - (watch.trial?.since ?? now), now - (watch.silentSince ?? now))
        try await ledger.change { $0.judge(census, age: age, silentFor: silentFor) }
    }
}
