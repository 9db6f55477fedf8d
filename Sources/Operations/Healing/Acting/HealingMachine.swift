import ApusPrimitives

/// The healer's state machine, which decides at each evaluation what to report, execute and revert.
///
/// After `step`, the caller stores `ledger` with a compare-and-swap. Only if that succeeds does it execute the order
/// and call `finished`. This keeps budgets and reverts correct if a healer dies, or if several run. One remediation is
/// verified at a time, so that its effect can be attributed to it. Times are Unix milliseconds.
package struct HealingMachine: Sendable {
    /// The steps that the caller must execute now.
    package struct Order: Hashable, Sendable {
        package let steps: [HealingStep]
        package let incident: Int
        /// No step may begin after this time, because another healer may have taken over.
        package let notAfter: Int64
        let attempt: Int
    }

    /// The duration of a healer's lease on the ledger. Another healer takes over if it is not renewed.
    package static let ownership: Int64 = 30_000
    /// The maximum number of attempts to revert a remediation, after which it is left to an operator.
    package static let maximumUndoings = 5
    /// At this many incidents, the finished ones are dropped even if the caller has not taken them.
    static let maximumIncidents = 50
    static let undoBackoff: Int64 = 5_000
    /// The wait after a revert, so that the symptoms can settle before the next diagnosis.
    static let rest: Int64 = 3_000
    /// An incident ends after this long without a symptom.
    static let calm: Int64 = 3_000
    /// For this long after a healer starts, the absence of symptoms proves nothing.
    static let warmUp: Int64 = 15_000

    package var ledger: HealingLedger
    let name: String
    let level: HealingLevel
    let playbooks: [Playbook]
    /// The time at which each currently likely cause became likely.
    var suspected: [String: Int64] = [:]
    /// Since when the service under verification has had no symptom, and whether it has served calls since.
    var recovery: (since: Int64, hasCalls: Bool)?
    var restingUntil: Int64 = 0
    private var calmSince: Int64?
    private var firstEvaluation: Int64?
    private var lastEvaluation: Int64?
    private var hasSeenLedger = false

    /// - Parameter name: must be unique among the running healers.
    package init(name: String, level: HealingLevel, playbooks: [Playbook], ledger: HealingLedger = HealingLedger()) {
        (self.name, self.level, self.playbooks, self.ledger) = (name, level, playbooks, ledger)
    }

    package mutating func step(_ symptoms: [Symptom], in view: SystemView) -> Order? {
        let now = view.time
        if let last = lastEvaluation, now < last { restartWaits(at: now) }
        // The clock may have been set back before this healer started.
        if !hasSeenLedger { boundLedger(at: now) }
        (lastEvaluation, hasSeenLedger) = (now, hasSeenLedger || ledger.lastIncident > 0)
        firstEvaluation = firstEvaluation ?? now
        let blindness = view.blindness ?? Self.silence(in: view)
        guard !symptoms.isEmpty || blindness != nil || ledger.open != nil || !ledger.attempts.isEmpty,
            takeCharge(at: now)
        else {
            (suspected, recovery, calmSince) = ([:], nil, nil)
            return nil
        }
        if ledger.open == nil, let first = blindness ?? symptoms.first?.description { begin(with: first, at: now) }
        if let blindness {
            hold("remediation is suspended: \(blindness)", at: now)
            (recovery, calmSince) = (nil, nil)
            for attempt in ledger.attempts where attempt.isChecking { prolong(attempt, at: now) }
            return nil
        }
        let diagnosis = diagnose(symptoms, in: view)
        let isWarm = now - (firstEvaluation ?? now) >= Self.warmUp
        if now >= restingUntil { name(diagnosis, view) }
        for attempt in ledger.attempts { review(attempt, diagnosis, view, isWarm: isWarm) }
        if let order = undoing(symptoms, view) { return order }
        guard !ledger.attempts.contains(where: \.isChecking) else { return nil }
        calmSince = symptoms.isEmpty ? calmSince ?? now : nil
        if let calmSince {
            ledger.open?.question = nil
            if isWarm, now - calmSince >= Self.calm { end(at: now) }
            return nil
        }
        guard !diagnosis.isEverythingIll else {
            hold("most services are unhealthy, so the cause is probably shared infrastructure", at: now)
            return nil
        }
        return choose(diagnosis, view)
    }

    /// - Parameter failure: the reason why the order was not fully executed, or nil if it was.
    package mutating func finished(_ order: Order, failure: String?, at now: Int64) {
        guard let attempt = ledger.attempts.first(where: { $0.id == order.attempt }) else { return }
        let words = attempt.remediation.words
        switch (attempt.phase, failure) {
        case (.checking, let failure?):
            ledger.note(.failed, "could not \(words): \(failure)", of: attempt, at: now)
            takeBack(attempt, at: now)
        case (.undoing, nil) where order.steps == attempt.remediation.undoing:
            ledger.note(.undone, words, of: attempt, at: now)
            ledger.move(attempt, to: nil)
        case (.undoing(let tries, _), let failure?) where tries >= Self.maximumUndoings:
            ledger.note(
                .failed, "could not undo “\(words)”, which needs manual action: \(failure)", of: attempt, at: now)
            ledger.move(attempt, to: nil)
        default: break
        }
    }

    func order(_ steps: [HealingStep], of attempt: HealingLedger.Attempt, at now: Int64) -> Order {
        Order(steps: steps, incident: attempt.incident, notAfter: now + Self.ownership / 3, attempt: attempt.id)
    }

    /// Diagnoses without the instances whose drain has helped, until it expires. They do no harm, but a restart would:
    /// the new process registers without the drain mark, and gets calls although the fault may persist.
    private mutating func diagnose(_ symptoms: [Symptom], in view: SystemView) -> Diagnosis {
        let drained = ledger.attempts.flatMap { attempt -> [Place] in
            if case .kept(let until) = attempt.phase, view.time < until { attempt.remediation.drained } else { [] }
        }
        let excluded = view.instances.filter { drained.contains($0.place) && $0.isRouted != true }.map(\.place)
        for place in excluded
        where symptoms.contains(where: { $0.place == place && $0.course == .fresh && !$0.signal.travels }) {
            ledger.open?.noteOnce(.held, "\(place) is still unhealthy, and stays drained", at: view.time)
        }
        var rest = view
        rest.clues.removeAll { excluded.contains($0.place) }
        rest.transactions.removeAll { excluded.contains($0.place) }
        return Diagnosis(symptoms.filter { !excluded.contains($0.place) }, in: rest)
    }

    private static func silence(in view: SystemView) -> String? {
        let reports = view.instances.compactMap(\.isSilent)
        return reports.count(where: \.self) > max(1, reports.count / 2) ? "most instances send no telemetry" : nil
    }

    /// Caps each wait at its full length after the clock was set back. Another healer may do the same to the ledger.
    private mutating func restartWaits(at now: Int64) {
        (suspected, recovery, calmSince) = ([:], nil, nil)
        firstEvaluation = firstEvaluation.map { min($0, now) }
        restingUntil = min(restingUntil, now + Self.rest)
        boundLedger(at: now)
    }

    private mutating func boundLedger(at now: Int64) {
        ledger.ownedUntil = min(ledger.ownedUntil, now + Self.ownership)
        for attempt in ledger.attempts {
            switch attempt.phase {
            case .checking(let until): ledger.move(attempt, to: .checking(until: min(until, now + attempt.within)))
            case .kept(let until): ledger.move(attempt, to: .kept(until: min(until, now + (attempt.keep ?? 0))))
            case .undoing(let tries, let next):
                ledger.move(attempt, to: .undoing(tries: tries, next: min(next, now + Self.undoBackoff)))
            }
        }
        ledger.uses = ledger.uses.map { use in
            guard let period = playbooks.first(where: { $0.name == use.playbook })?.period else { return use }
            return .init(
                playbook: use.playbook, target: use.target, until: min(use.until, now + period.milliseconds))
        }
    }

    private mutating func takeCharge(at now: Int64) -> Bool {
        guard ledger.owner == name || now >= ledger.ownedUntil else { return false }
        if ledger.owner != name || ledger.ownedUntil - now < Self.ownership * 2 / 3 {
            (ledger.owner, ledger.ownedUntil) = (name, now + Self.ownership)
        }
        return true
    }

    private mutating func begin(with sign: String, at now: Int64) {
        if ledger.incidents.count >= Self.maximumIncidents { _ = ledger.takeFinished() }
        ledger.lastIncident += 1
        ledger.incidents.append(Incident(number: ledger.lastIncident, began: now))
        ledger.open?.note(.seen, sign, at: now)
    }

    private mutating func end(at now: Int64) {
        let wasHelped = ledger.open?.events.contains { $0.kind == .helped } ?? false
        ledger.open?.note(.ended, wasHelped ? "resolved after remediation" : "resolved without remediation", at: now)
        ledger.open?.ended = now
        if ledger.attempts.isEmpty { ledger.ownedUntil = 0 }
    }

    private mutating func hold(_ reason: String, at now: Int64) {
        ledger.open?.noteOnce(.held, reason, at: now)
        ledger.open?.question = nil
        suspected = [:]
    }
}
