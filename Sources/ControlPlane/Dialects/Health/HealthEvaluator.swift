import ApusCoordination
import ApusPrimitives

/// A pure state machine that decides which probes are due, and which instances change health or are deregistered.
struct HealthEvaluator: Sendable {
    struct Suspect: Sendable {
        let registration: Registration
        /// The TTL checks whose leases are alive.
        let beating: [String]
    }

    /// Includes the kind, so that the result of a replaced probe does not count for its successor.
    struct CheckKey: Hashable, Sendable {
        let instance: InstanceKey
        let id: String
        let kind: HealthCheck.Kind
    }

    struct Verdict: Sendable {
        let old: Registration
        /// Nil: deregister it.
        let new: Registration?
    }

    private struct Record {
        var due: MonotonicTime
        var isProbing = false
        var outcome: HealthProbe.Outcome?
        /// The number of consecutive outcomes with the same status.
        var streak = 0
        var criticalSince: MonotonicTime?
    }

    /// The maximum number of concurrent probes. The most overdue ones start first.
    static let maximumProbes = 512
    /// After an outage, an instance gets one TTL to send a heartbeat again, up to this limit.
    static let longestGrace = Duration.seconds(300)

    private var records: [CheckKey: Record] = [:]
    private var runningProbes = 0
    private(set) var silence: SilenceBudget

    init(_ rule: SelfPreservation?) {
        silence = SilenceBudget(rule)
    }

    /// Returns the changes to store, and repeats each until `suspects` reflects it. `total` counts all monitored
    /// instances, and `uptime` is how long heartbeats have been able to reach the store through this server.
    mutating func evaluate(_ suspects: [Suspect], total: Int, uptime: Duration, at now: MonotonicTime) -> [Verdict] {
        track(suspects, at: now)
        let findings = suspects.map { self.findings(on: $0, uptime: uptime) }
        let silent = zip(suspects, findings).filter { $1.contains { $0.outcome.isSilence } }.map(\.0.registration.key)
        let believesSilence = silence.admit(silent, total: total, at: now)
        return zip(suspects, findings).compactMap { suspect, findings in
            let believed = findings.filter { believesSilence || !$0.outcome.isSilence }
            var new = suspect.registration
            for (id, outcome) in believed {
                new[check: id]?.status = outcome.status
                new[check: id]?.output = outcome.output
            }
            if believesSilence && isOverdue(new, at: now) { return Verdict(old: suspect.registration, new: nil) }
            return believed.isEmpty ? nil : Verdict(old: suspect.registration, new: new)
        }
    }

    /// Returns the due probes. The caller must run each and report the result with `probed`.
    mutating func startProbes(at now: MonotonicTime) -> [(key: CheckKey, probe: HealthProbe)] {
        let due = records.compactMap { key, record -> (key: CheckKey, probe: HealthProbe, time: MonotonicTime)? in
            guard record.due <= now, !record.isProbing, case .probe(let probe) = key.kind else { return nil }
            return (key, probe, record.due)
        }
        let started = due.sorted { $0.time < $1.time }.prefix(Self.maximumProbes - runningProbes)
        runningProbes += started.count
        for (key, probe, _) in started {
            records[key]?.isProbing = true
            records[key]?.due = now + max(probe.interval, HealthProbe.shortestInterval)
        }
        return started.map { ($0.key, $0.probe) }
    }

    mutating func probed(_ key: CheckKey, _ outcome: HealthProbe.Outcome) {
        runningProbes -= 1
        guard var record = records[key] else { return }
        record.streak = record.outcome?.status == outcome.status ? record.streak + 1 : 1
        (record.outcome, record.isProbing) = (outcome, false)
        records[key] = record
    }

    private mutating func track(_ suspects: [Suspect], at now: MonotonicTime) {
        var current = [CheckKey: Record](minimumCapacity: suspects.count)
        for suspect in suspects {
            for check in suspect.registration.checks {
                let key = Self.key(check, of: suspect.registration)
                var record = records[key] ?? Record(due: now)
                record.criticalSince = check.status == .critical ? record.criticalSince ?? now : nil
                current[key] = record
            }
        }
        records = current
    }

    private func findings(on suspect: Suspect, uptime: Duration) -> [(id: String, outcome: HealthProbe.Outcome)] {
        suspect.registration.checks.compactMap { check in
            switch check.kind {
            case .ttl(let ttl):
                guard check.status != .critical, !suspect.beating.contains(check.id),
                    uptime >= min(ttl, Self.longestGrace)
                else { return nil }
                return (check.id, HealthProbe.Outcome(status: .critical, output: "TTL expired", isSilence: true))
            case .probe(let probe):
                guard let record = records[Self.key(check, of: suspect.registration)], var outcome = record.outcome,
                    outcome.status != check.status || check.output.isEmpty,
                    record.streak
                        >= (outcome.status == .critical ? probe.failuresBeforeCritical : probe.successesBeforePassing)
                else { return nil }
                // A check that is already critical does not count towards self-preservation.
                if check.status == .critical { outcome.isSilence = false }
                return (check.id, outcome)
            case .manual: return nil
            }
        }
    }

    private func isOverdue(_ registration: Registration, at now: MonotonicTime) -> Bool {
        registration.checks.contains { check in
            guard check.status == .critical, let limit = check.removeAfter else { return false }
            return now - (records[Self.key(check, of: registration)]?.criticalSince ?? now) >= limit
        }
    }

    private static func key(_ check: HealthCheck, of registration: Registration) -> CheckKey {
        CheckKey(instance: registration.key, id: check.id, kind: check.kind)
    }
}
