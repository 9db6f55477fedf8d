import ApusPrimitives

extension HealingMachine {
    /// A cause with a lower score is reported, but not acted on.
    private static let likely = 0.7
    /// The first symptoms arrive one by one, so a cause is reported only after it has been likely for this long.
    private static let settling: Int64 = 900
    /// Operators are notified when the change timeline is this far behind.
    private static let maxTimelineLag: Int64 = 5_000
    /// New instances are slow until their caches and connections are warm, so a deploy that is only slow gets this long.
    private static let coldStart: Int64 = 10_000

    mutating func name(_ diagnosis: Diagnosis, _ view: SystemView) {
        let now = view.time
        let likeliest = diagnosis.causes.filter { $0.score >= Self.likely }.map(\.description)
        suspected = Dictionary(uniqueKeysWithValues: likeliest.map { ($0, suspected[$0] ?? now) })
        // Symptoms that are fading, or that remain during a remediation, would suggest the wrong cause.
        guard let first = diagnosis.causes.first, let since = suspected[first.description],
            now - since >= Self.settling, diagnosis.isFresh(first, in: first.signals),
            !ledger.attempts.contains(where: \.isChecking)
        else { return }
        if view.changesAsOf >= since {
            record(diagnosis, at: now)
        } else if now - since >= Self.maxTimelineLag {
            ledger.open?.noteOnce(.held, "remediation is suspended: the change timeline is unavailable", at: now)
        }
    }

    /// Pursues the first playbook that matches one of the likeliest causes and is allowed to run.
    mutating func choose(_ diagnosis: Diagnosis, _ view: SystemView) -> Order? {
        let now = view.time
        ledger.uses.removeAll { $0.until <= now }
        for cause in diagnosis.causes {
            guard let since = suspected[cause.description] else { continue }
            for playbook in candidates(for: cause) {
                guard let remediation = allowedRemediation(playbook, for: cause, diagnosis, view) else { continue }
                // A playbook that must still wait blocks the later ones, or their order would have no effect.
                let mayBeCold: Bool =
                    cause.kind == .deploy && cause.signals.allSatisfy(\.isDegradation)
                guard now - since >= max(playbook.after.milliseconds, mayBeCold ? Self.coldStart : 0),
                    view.changesAsOf >= since,
                    diagnosis.isFresh(cause, in: playbook.signals)
                else { return nil }
                record(diagnosis, at: now)
                guard !playbook.isDryRun else {
                    ledger.open?.noteOnce(.would, "\(remediation.words) (dry run of \(playbook.name))", at: now)
                    continue
                }
                return pursue(remediation, of: playbook, hadErrors: cause.signals.contains(.errors), view)
            }
        }
        ledger.open?.question = nil
        return nil
    }

    private mutating func record(_ diagnosis: Diagnosis, at now: Int64) {
        guard let first = diagnosis.causes.first, let incident = ledger.open,
            !incident.events.contains(where: { $0.kind == .cause && $0.text.hasPrefix("\(first):") })
        else { return }
        ledger.open?.causes = diagnosis.causes
        ledger.open?.note(.cause, "\(first): \(first.reasons.joined(separator: "; "))", on: first.subject, at: now)
    }

    /// Returns the matching playbooks. Those recently used on this target come last, because their fix did not last.
    private func candidates(for cause: Cause) -> [Playbook] {
        let fitting = playbooks.filter { $0.matches(cause) }
        func wasUsed(_ playbook: Playbook) -> Bool {
            ledger.uses.contains { $0.playbook == playbook.name && $0.target == cause.subject }
        }
        return fitting.filter { !wasUsed($0) } + fitting.filter(wasUsed)
    }

    private mutating func allowedRemediation(
        _ playbook: Playbook, for cause: Cause, _ diagnosis: Diagnosis, _ view: SystemView
    ) -> Remediation? {
        do throws(Remediation.PlanError) {
            guard
                let remediation = try Remediation.plan(
                    playbook.action, for: cause, diagnosis.symptoms(apartFrom: cause), view),
                ledger.open?.tried.contains([playbook.name, remediation.target]) == false
            else { return nil }
            guard ledger.uses.count(where: { $0.playbook == playbook.name }) < playbook.times else {
                let seconds = playbook.period.components.seconds
                throw .init(reason: "its budget of \(playbook.times) in \(seconds) s is exhausted")
            }
            guard ledger.attempts.count(where: { $0.playbook == playbook.name }) < playbook.atOnce else {
                throw .init(reason: "its limit of \(playbook.atOnce) concurrent remediations is reached")
            }
            // Reverting a scale-up expects the replica count that it set, so two of them cannot overlap.
            guard
                remediation.addedInstances == 0
                    || !ledger.attempts.contains(where: {
                        $0.remediation.service == remediation.service && $0.remediation.addedInstances > 0
                    })
            else { throw .init(reason: "\(remediation.service) is scaled up already") }
            return remediation
        } catch {
            if view.time - (suspected[cause.description] ?? view.time) >= playbook.after.milliseconds {
                ledger.open?.noteOnce(.held, "\(playbook.name) was skipped: \(error.reason)", at: view.time)
            }
            return nil
        }
    }

    private mutating func pursue(_ remediation: Remediation, of playbook: Playbook, hadErrors: Bool, _ view: SystemView)
        -> Order?
    {
        guard let incident = ledger.open else { return nil }
        let (now, words) = (view.time, "\(remediation.words) (playbook \(playbook.name))")
        switch min(level, playbook.level) {
        case .tell:
            ledger.open?.noteOnce(.would, words, at: now)
            ledger.open?.question = nil
            return nil
        case .ask where incident.question?.remediation != remediation || incident.question?.playbook != playbook.name:
            let question = Incident.Question(id: ledger.nextID(), playbook: playbook.name, remediation: remediation)
            ledger.open?.question = question
            ledger.open?.note(.asked, words, on: remediation.target, at: now)
            return nil
        case .ask where incident.question?.isApproved != true:
            return nil
        case .ask, .act:
            let within = playbook.within.milliseconds
            let attempt = HealingLedger.Attempt(
                id: ledger.nextID(), incident: incident.number, playbook: playbook.name, remediation: remediation,
                began: now,
                within: within,
                wellFor: playbook.wellFor.milliseconds, keep: playbook.keep?.milliseconds,
                needsCalls: view.hasCalls(of: remediation.service), hadErrors: hadErrors,
                phase: .checking(until: now + within))
            ledger.attempts.append(attempt)
            ledger.uses.append(
                .init(playbook: playbook.name, target: remediation.target, until: now + playbook.period.milliseconds))
            ledger.open?.question = nil
            ledger.open?.tried.append([playbook.name, remediation.target])
            ledger.note(.acted, words, of: attempt, at: now)
            recovery = nil
            return order(remediation.steps, of: attempt, at: now)
        }
    }
}

extension SystemView {
    func hasCalls(of service: String) -> Bool {
        calls.contains { ($0.peer ?? $0.place.service) == service && $0.count > 0 }
    }
}
