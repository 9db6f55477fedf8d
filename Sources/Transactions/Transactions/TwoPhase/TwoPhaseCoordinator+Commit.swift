import ApusChannels
import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging
import Metrics

extension TwoPhaseCoordinator {
    /// The interval between attempts to write a commit decision, while it is unknown whether the write succeeded.
    private static let decisionRetryInterval = Duration.milliseconds(100)

    /// Errors after which `SQLDatabase` has certainly committed nothing.
    private static let rejections: Set<SQLError.Code> = [
        .unavailable, .busy, .overloaded, .conflict, .interrupted, .closed, .full, .readOnly, .permissionDenied,
        .invalidStatement,
    ]

    /// Runs `body`, and then commits its work in either all of the databases or none of them.
    ///
    /// The call returns once the commit decision is on disk and each database has committed. If a database does not
    /// respond within `callTimeout`, background recovery commits the work there later. Cancellation interrupts neither
    /// commit nor rollback.
    ///
    /// - Parameter body: can be retried (see `Settings.retry`), so it must have no effects outside the databases.
    /// - Throws: the error of `body`, `CancellationError`, or `SQLError`. The `SQLError` codes include `cannotPrepare`,
    ///   and `interrupted` once `Settings.timeout` has passed. After any error but `outcomeUnknown`, nothing is
    ///   committed. `outcomeUnknown` means that the `log` database became unavailable while the commit decision was
    ///   being written. Recovery then commits in all of the databases or in none.
    public func transaction<T: Sendable>(
        _ body: @escaping @Sendable (TwoPhaseTransaction) async throws -> T
    ) async throws -> T {
        var number = 1
        while true {
            let id = try await begin()
            do {
                return try await attempt(id, body)
            } catch let error as SQLError where [.busy, .conflict].contains(error.code) {
                guard number < settings.retry.maxAttempts else { throw error }
                // Seed the jitter with the ID, so that two deadlocked transactions do not retry at the same moment.
                var random = SeededRandom(seed: UInt64(id.run.number) << 32 ^ UInt64(id.sequence))
                try await time.sleep(for: settings.retry.delay(afterAttempt: number, using: &random))
                number += 1
            }
        }
    }

    private func begin() async throws -> TwoPhaseID {
        let (run, now) = (try await currentRun(), time.now())
        return state.withLock { state in
            state.lastSequence += 1
            let id = TwoPhaseID(run: run, sequence: state.lastSequence)
            state.active[id] = now
            return id
        }
    }

    private func attempt<T: Sendable>(
        _ id: TwoPhaseID, _ body: @escaping @Sendable (TwoPhaseTransaction) async throws -> T
    ) async throws -> T {
        let (transaction, start) = (TwoPhaseTransaction(id, over: participants), time.now())
        var result: Result<T, any Error>
        do {
            let value = try await within(settings.timeout, "the transaction") { try await body(transaction) }
            // `within` cancels `body` at the timeout, but `body` may ignore that and return late.
            guard time.now() - start <= settings.timeout else {
                throw SQLError(.interrupted, "the transaction took more than \(DurationText.rounded(settings.timeout))")
            }
            result = .success(value)
        } catch {
            result = .failure(error)
        }
        let (branches, failure) = transaction.close()
        var fate = TwoPhaseStatus.Fate.rollBack
        if case .success = result {
            do {
                if let failure { throw failure }
                try await decide(branches, in: id.run)
                fate = .commit
            } catch {
                if (error as? SQLError)?.code == .outcomeUnknown { fate = .undecided }
                result = .failure(error)
            }
        }
        // The second phase runs in a new task, so that cancellation cannot skip it. It cannot be left to recovery,
        // because a shutdown cancels recovery too, and the prepared branches would then keep their locks.
        await Task(executorPreference: state.withLock { $0.executor }) { [fate] in
            await self.finish(branches, of: id, fate)
        }.value
        Timer(label: "apus_two_phase_duration_seconds", dimensions: [("outcome", fate.rawValue)])
            .recordNanoseconds((time.now() - start).nanoseconds)
        return try result.get()
    }

    /// Writes the commit decision to the log. Any error but `outcomeUnknown` means that the decision was not written.
    private func decide(_ branches: [TwoPhaseTransaction.Branch], in run: TwoPhaseRun) async throws {
        let decisions = try branches.map { branch in
            guard case .prepared(let identity) = branch.phase else {
                throw SQLError(.misuse, "\(branch.participant.name): the body returned before its call of prepare")
            }
            return TwoPhaseLog.Decision(branch: branch.name, database: branch.participant.name, identity: identity)
        }
        guard !decisions.isEmpty else { return }
        let isWritten: Bool
        do {
            isWritten = try await within(settings.timeout, "the log") { try await self.log.commit(decisions, in: run) }
        } catch {
            if error is CancellationError || (error as? SQLError).map({ Self.rejections.contains($0.code) }) == true {
                throw error
            }
            return try await retry(on: decisions, in: run, after: error)
        }
        guard !isWritten else { return }
        giveUp(run)
        logger.warning(
            "the run was evicted: it was too slow, or its owner runs twice", metadata: ["owner": "\(owner)"])
        throw SQLError(.conflict, "the run of \(owner) was evicted before it could commit")
    }

    /// Retries writing the commit decision after an error. The failed write may still have reached the log. A rollback
    /// is therefore unsafe: recovery could commit some branches while this coordinator rolls back the others.
    private func retry(on decisions: [TwoPhaseLog.Decision], in run: TwoPhaseRun, after error: any Error) async throws {
        let isWritten = try? await within(settings.timeout, "the log") {
            while true {
                if let isLive = try? await self.log.commit(decisions, in: run) {
                    if isLive { return true }
                    self.giveUp(run)
                    // The log has revoked this coordinator's registration (`run`), so stop retrying. If the decision is
                    // in the log, an earlier attempt succeeded. If not, the outcome is unknown: recovery may already
                    // have committed the branches and deleted the decision.
                    return try await !self.log.view(of: decisions.map(\.branch)).decided.isEmpty
                }
                try await self.time.sleep(for: Self.decisionRetryInterval)
            }
        }
        guard isWritten != true else { return }
        giveUp(run)
        throw SQLError(
            .outcomeUnknown,
            "the log became unavailable while it wrote the decision; all databases will commit, or none",
            cause: error)
    }

    /// Commits or rolls back the branches, as `fate` says. Any branch that remains prepared is left to recovery.
    private func finish(_ branches: [TwoPhaseTransaction.Branch], of id: TwoPhaseID, _ fate: TwoPhaseStatus.Fate) async
    {
        let left = await withTaskGroup(of: TwoPhaseTransaction.Branch?.self) { group in
            for branch in branches { group.addTask { await self.isEnded(branch, fate) ? nil : branch } }
            var left: [TwoPhaseTransaction.Branch] = []
            for await case let branch? in group { left.append(branch) }
            return left
        }
        state.withLock { $0.active[id] = nil }
        let now = time.now()
        for branch in left {
            branch.participant.doubts.withLock { $0.suspect(branch.name, fate, at: now) }
            _ = branch.participant.wakeUps.trySend(())
        }
    }

    private func isEnded(_ branch: TwoPhaseTransaction.Branch, _ fate: TwoPhaseStatus.Fate) async -> Bool {
        switch branch.phase {
        case .failed: return true
        case .working, .unknown: return false
        case .prepared:
            guard fate != .undecided else { return false }
            guard let wasPrepared = try? await end(branch.name, in: branch.participant, commits: fate == .commit) else {
                return false
            }
            if !wasPrepared { reportVanished(branch, fate) }
            return true
        }
    }

    /// Warns that a prepared branch was missing from its database when this coordinator tried to commit or roll it
    /// back. Usually another coordinator has already ended the branch during recovery. If the database lost the branch
    /// instead, this warning is the only sign of the loss.
    private func reportVanished(_ branch: TwoPhaseTransaction.Branch, _ fate: TwoPhaseStatus.Fate) {
        let database = branch.participant.name
        Counter(
            label: "apus_two_phase_vanished_total", dimensions: [("database", database), ("outcome", fate.rawValue)]
        ).increment()
        logger.warning(
            "a branch was no longer prepared when it was to be ended",
            metadata: ["database": "\(database)", "branch": "\(branch.name)", "outcome": "\(fate.rawValue)"])
    }

    /// Commits or rolls back a prepared branch. Returns false if it had already ended.
    func end(_ branch: String, in participant: TwoPhaseParticipant, commits: Bool) async throws -> Bool {
        try await within(settings.callTimeout, participant.name) { [database = participant.database] in
            commits ? try await database.commitPrepared(branch) : try await database.rollBackPrepared(branch)
        }
    }
}
