import ApusChannels
import ApusPrimitives
import ApusResilience
import ApusRuntime
import ApusSQL
import Logging
import Metrics

extension TwoPhaseCoordinator {
    /// The prepared transactions that await a commit or rollback, with one entry per database, sorted by database name.
    /// The list is read from memory, so it is available even while a database is down.
    public var status: [TwoPhaseStatus] {
        let now = time.now()
        return participants.map { participant in
            participant.doubts.withLock { $0.status(of: participant.name, at: now) }
        }
    }

    /// Returns the names of up to 1,000 branches that have a commit decision in the log, but whose database is unknown
    /// to this coordinator, grouped by database. Only a coordinator that has that database can commit them.
    ///
    /// - Throws: `SQLError`.
    public func decisionsElsewhere() async throws -> [String: [String]] {
        Dictionary(grouping: try await log.decisions(outside: participants.map(\.name)), by: \.database)
            .mapValues { $0.map(\.branch).sorted() }
    }

    /// Searches each database once for prepared transactions that were left behind, and commits or rolls back each one
    /// whose outcome is certain. `run` does this in a loop.
    ///
    /// - Returns: the `status` after the search.
    @discardableResult
    public func recover() async -> [TwoPhaseStatus] {
        // A program may call `recover` itself instead of `run`. Count that as a start, or the health check would report
        // that this coordinator is not running.
        monitor.markStarted()
        await withDiscardingTaskGroup { group in
            for participant in participants { group.addTask { await self.recover(participant) } }
        }
        return status
    }

    func keepRecovering(_ participant: TwoPhaseParticipant) async {
        while !Task.isCancelled {
            guard await recover(participant) else {
                // After a failure, ignore `wakeUps`, so that an unavailable database is tried only once per interval.
                try? await time.sleep(for: settings.recoveryInterval)
                continue
            }
            try? await select {
                receive(from: participant.wakeUps) { _ in }
                timeout(settings.recoveryInterval, time: time) {}
            }
        }
    }

    @discardableResult
    private func recover(_ participant: TwoPhaseParticipant) async -> Bool {
        var failure: String?
        do {
            try await settle(participant)
        } catch {
            guard !Task.isCancelled else { return false }
            failure = "\(error)"
        }
        let now = time.now()
        let (before, status) = participant.doubts.withLock { doubts in
            (exchange(&doubts.failure, with: failure), doubts.status(of: participant.name, at: now))
        }
        if let failure, before == nil {
            logger.error(
                "cannot recover a database", metadata: ["database": "\(participant.name)", "error": "\(failure)"])
        }
        let dimensions = [("database", participant.name)]
        Meter(label: "apus_two_phase_recovery_failing", dimensions: dimensions).set(failure == nil ? 0.0 : 1.0)
        Meter(label: "apus_two_phase_waiting", dimensions: dimensions).set(Double(status.waiting.count))
        Meter(label: "apus_two_phase_oldest_waiting_seconds", dimensions: dimensions)
            .set(status.waiting.first?.age.seconds ?? 0)
        return failure == nil
    }

    private func settle(_ participant: TwoPhaseParticipant) async throws {
        let run = try await currentRun()
        // Read the commit decisions before listing the prepared branches. A decision whose branch is not listed counts
        // as finished, and is deleted. In the opposite order, a branch could be prepared between the two reads, and
        // lose its decision before it has committed.
        var decided: Result<[TwoPhaseLog.Decision], any Error>
        do {
            let identity = participant.lastIdentity
            decided = .success(try await withLog { try await $0.decisions(in: participant.name, identity: identity) })
        } catch {
            decided = .failure(error)
        }
        let found: (identity: String, branches: [String])
        do {
            found = try await within(settings.callTimeout, participant.name) {
                let identity = try await participant.queryIdentity()
                let prepared = try await participant.database.preparedTransactions(prefix: run.prefix)
                return (identity, prepared)
            }
        } catch {
            suspect((try? decided.get()) ?? [], in: participant)
            throw error
        }
        // Recovery must not commit or roll back the transactions that this coordinator is still running (`active`).
        // Read `active` after listing the branches. Otherwise, a transaction that began in between would look
        // abandoned.
        let (own, active) = state.withLock { ($0.run, $0.active) }
        let now = time.now()
        var doubtful: [(name: String, run: TwoPhaseRun)] = []
        // Recovery only reports the branches in `watched`; it does not commit or roll them back. Start the list with
        // the branches that should commit but were prepared in a different database, such as one that was since
        // replaced.
        var watched = ((try? decided.get()) ?? []).filter { $0.identity != found.identity }.map(\.branch)
        for name in found.branches {
            guard let id = TwoPhaseID(branch: name, besides: run) else { continue }
            if let began = active[id] {
                // The transaction is still running and will end this branch itself. Report the branch if it is overdue.
                if now - began > settings.timeout { watched.append(name) }
            } else {
                doubtful.append((name, id.run))
            }
        }
        participant.doubts.withLock { $0.found(doubtful.map(\.name) + watched, at: now) }
        let decisions = try decided.get()
        let failure = try await end(Array(doubtful.prefix(TwoPhaseLog.batch)), in: participant, own: own)
        try await forget(decisions, missingFrom: found, in: participant)
        if let failure { throw failure }
    }

    /// Commits or rolls back the given prepared branches, unless their coordinator may still be working on them. It
    /// continues with the next branch after a `busy` or `permissionDenied` error, and returns the first such error.
    private func end(
        _ branches: [(name: String, run: TwoPhaseRun)], in participant: TwoPhaseParticipant, own: TwoPhaseRun?
    ) async throws -> (any Error)? {
        guard !branches.isEmpty else { return nil }
        let names = branches.map(\.name)
        var view = try await withLog { try await $0.view(of: names) }
        var failure: (any Error)?
        for branch in branches {
            func next() -> TwoPhaseDoubts.Step {
                let now = time.now()
                return participant.doubts.withLock { [view] in
                    $0.step(
                        for: branch.name, of: branch.run.number, isOwn: branch.run == own, view: view,
                        takeOverAfter: settings.takeOverAfter, at: now)
                }
            }
            var step = next()
            if step == .evict {
                try await withLog { try await $0.evict(run: branch.run.number) }
                view = try await withLog { try await $0.view(of: names) }
                step = next()
            }
            guard step == .commit || step == .rollBack else { continue }
            do {
                if try await end(branch.name, in: participant, commits: step == .commit) {
                    report(branch.name, step == .commit ? .commit : .rollBack, in: participant)
                }
                participant.doubts.withLock { $0.ended(branch.name) }
            } catch let error as SQLError where [.busy, .permissionDenied].contains(error.code) {
                failure = failure ?? error
            }
        }
        return failure
    }

    private func forget(
        _ decisions: [TwoPhaseLog.Decision], missingFrom found: (identity: String, branches: [String]),
        in participant: TwoPhaseParticipant
    ) async throws {
        let prepared = Set(found.branches)
        let ended = decisions.filter { $0.identity == found.identity && !prepared.contains($0.branch) }.map(\.branch)
        if !ended.isEmpty { try await withLog { try await $0.forget(ended) } }
        if decisions.count >= TwoPhaseLog.batch, !ended.isEmpty { _ = participant.wakeUps.trySend(()) }
        let strays = decisions.filter { $0.identity != found.identity }
        guard let stray = strays.first else { return }
        suspect(strays, in: participant)
        throw SQLError(
            .misuse,
            "\(participant.name) is the database \(found.identity) here, but \(stray.branch) was prepared under that name in "
                + "\(stray.identity): all coordinators of a log must mean the same by a name; "
                + "after an upgrade or a restore, see Recovery in docs/guides/transactions/two-phase-commit.md")
    }

    private func suspect(_ decisions: [TwoPhaseLog.Decision], in participant: TwoPhaseParticipant) {
        let now = time.now()
        participant.doubts.withLock { doubts in
            for decision in decisions { doubts.suspect(decision.branch, .commit, at: now) }
        }
    }

    private func report(_ branch: String, _ fate: TwoPhaseStatus.Fate, in participant: TwoPhaseParticipant) {
        Counter(
            label: "apus_two_phase_recovered_total",
            dimensions: [("database", participant.name), ("outcome", fate.rawValue)]
        ).increment()
        logger.notice(
            "ended a branch in doubt",
            metadata: ["database": "\(participant.name)", "branch": "\(branch)", "outcome": "\(fate.rawValue)"])
    }

    private func withLog<T: Sendable>(_ body: @escaping @Sendable (TwoPhaseLog) async throws -> T) async throws -> T {
        try await within(settings.callTimeout, "the log") { [log] in try await body(log) }
    }
}
