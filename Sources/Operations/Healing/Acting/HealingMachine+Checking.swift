extension HealingMachine {
    /// A service without symptoms is considered to have lost its traffic if no call is seen for this long.
    private static let callsTimeout: Int64 = 10_000
    /// The longest wait for a rollout before its verification begins; the default progress deadline of Kubernetes.
    private static let maxRollout: Int64 = 600_000

    mutating func review(_ attempt: HealingLedger.Attempt, _ diagnosis: Diagnosis, _ view: SystemView, isWarm: Bool) {
        let (now, remediation) = (view.time, attempt.remediation)
        let instances = view.instances(of: remediation.service)
        let drained = instances.filter { remediation.drained.contains($0.place) && $0.isRouted == false }
        if case .undoing = attempt.phase { return }
        // An unhealthy instance is better than none.
        if !drained.isEmpty, !instances.contains(where: { $0.isRouted == true && $0.state == .ready }) {
            ledger.note(.failed, "\(remediation.service) has no other instance left", of: attempt, at: now)
            return takeBack(attempt, at: now)
        }
        switch attempt.phase {
        case .checking where !isWarm: prolong(attempt, at: now)
        case .checking where isOvertaken(attempt, diagnosis, at: now):
            ledger.note(
                .failed, "a later change invalidated the verification of “\(remediation.words)”", of: attempt, at: now)
            takeBack(attempt, at: now)
        case .checking
        where remediation.isRollout == true && now - attempt.began < Self.maxRollout
            && view.instances(of: remediation.target).contains { $0.isOutdated || $0.state == .starting }:
            recovery = nil
            prolong(attempt, at: now)
        case .checking(let until): check(attempt, until: until, diagnosis, view)
        case .kept(let until):
            // An instance that registers again loses its drain mark.
            let isVoid =
                !remediation.drained.isEmpty
                && !instances.contains { remediation.drained.contains($0.place) && $0.isRouted != true }
            let isUnhealthy = diagnosis.symptoms.contains {
                diagnosis.blamed(for: $0) == remediation.service && !remediation.causes($0)
            }
            // The remediation did help, so it may run again if the fault returns with the instance.
            if isVoid { ledger.open?.tried.removeAll { $0 == [attempt.playbook, remediation.target] } }
            if isVoid && remediation.addedInstances == 0 || now >= until && !isUnhealthy { takeBack(attempt, at: now) }
        case .undoing: break
        }
    }

    /// Extends the deadline, so that time without a valid evaluation does not count against the remediation.
    mutating func prolong(_ attempt: HealingLedger.Attempt, at now: Int64) {
        guard case .checking(let until) = attempt.phase, until - now < attempt.within / 2 else { return }
        ledger.move(attempt, to: .checking(until: now + attempt.within))
    }

    mutating func takeBack(_ attempt: HealingLedger.Attempt, at now: Int64) {
        ledger.move(attempt, to: attempt.remediation.undoing.isEmpty ? nil : .undoing(tries: 0, next: now))
    }

    /// Returns the order for the next revert that is due.
    mutating func undoing(_ symptoms: [Symptom], _ view: SystemView) -> Order? {
        for attempt in ledger.attempts {
            guard case .undoing(let tries, let next) = attempt.phase, view.time >= next else { continue }
            // The deployment chooses which instances to stop, so wait if those could be the only healthy ones.
            let (service, leaving) = (attempt.remediation.service, attempt.remediation.addedInstances)
            let good = view.goodInstances(of: service, symptoms).count
            if good > 0, good <= leaving, view.instances(of: service).count > good { continue }
            ledger.move(attempt, to: .undoing(tries: tries + 1, next: view.time + Self.undoBackoff))
            (suspected, restingUntil) = ([:], view.time + Self.rest)
            return order(attempt.remediation.undoing, of: attempt, at: view.time)
        }
        return nil
    }

    /// Returns whether a later change is the top cause. Verification would then fail anyway, and delay its rollback.
    private func isOvertaken(_ attempt: HealingLedger.Attempt, _ diagnosis: Diagnosis, at now: Int64) -> Bool {
        guard let cause = diagnosis.causes.first, cause.handle != nil, cause.service == attempt.remediation.service,
            let changed = cause.changedAt, let since = suspected[cause.description]
        else { return false }
        return changed > attempt.began && now - since >= attempt.wellFor
    }

    private mutating func check(
        _ attempt: HealingLedger.Attempt, until: Int64, _ diagnosis: Diagnosis, _ view: SystemView
    ) {
        let (now, remediation) = (view.time, attempt.remediation)
        let instances = view.instances(of: remediation.service)
        let left = symptoms(after: remediation, diagnosis, instances)
        let problem =
            left.first?.description ?? instances.first { $0.state == .starting }.map { "\($0.place) is not ready" }
        let hasCalls = recovery?.hasCalls == true || view.hasCalls(of: remediation.service)
        recovery = problem == nil ? (recovery?.since ?? now, hasCalls) : nil
        let isHealthy = recovery.map { now - $0.since >= attempt.wellFor && (hasCalls || !attempt.needsCalls) } ?? false
        // A recovery that has begun may finish after the deadline, however late it was first observed.
        let isRecovering = recovery.map { now - $0.since < max(attempt.wellFor, Self.callsTimeout) } ?? false
        guard isHealthy || now >= until && !isRecovering else { return }
        suspected = [:]
        // If the errors are gone and the service is only slow or busy, reverting would bring the errors back.
        let isBetter =
            attempt.hadErrors && hasCalls && !left.isEmpty
            && left.allSatisfy(\.signal.isDegradation)
        guard isHealthy || isBetter else {
            let reason = problem ?? "\(remediation.service) no longer receives calls"
            ledger.note(.failed, "“\(remediation.words)” did not help: \(reason)", of: attempt, at: now)
            return takeBack(attempt, at: now)
        }
        let outcome =
            isHealthy
            ? "is healthy after “\(remediation.words)”" : "no longer fails after “\(remediation.words)”, but \(left[0])"
        ledger.note(.helped, "\(remediation.service) \(outcome)", of: attempt, at: now)
        ledger.move(attempt, to: attempt.keep.map { .kept(until: now + $0) })
    }

    /// Returns the symptoms that suggest that the remediation has not helped.
    private func symptoms(after remediation: Remediation, _ diagnosis: Diagnosis, _ instances: [InstanceView])
        -> [Symptom]
    {
        let drained = instances.filter { remediation.drained.contains($0.place) && $0.isRouted != true }.map(\.place)
        return diagnosis.symptoms.filter {
            $0.course != .fading && diagnosis.blamed(for: $0) == remediation.service && !drained.contains($0.place)
                && !remediation.causes($0)
        }
    }
}
