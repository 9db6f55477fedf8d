import ApusPrimitives
import ApusRuntime
package import ApusSQL

extension SagaCoordinator {
    /// Runs sagas until a graceful shutdown (see `Settings.shutdownTimeout`), or until the task is cancelled.
    ///
    /// Database errors are retried forever, and are not thrown.
    public func run() async throws { await queue.runner.run([self]) }

    /// Adds the label `partition` to the gauges of this coordinator. Call it before `run`.
    package func labelMetrics(partition: Int) { metrics.label(partition: partition) }

    func work(for saga: ClaimedSaga) -> RunWork {
        RunWork { [self] crashes in
            guard let definition = definitions.withLock({ $0[saga.record.name] }) else { return .abandoned }
            if saga.begun == nil { progress.withLock { $0[saga.record.id] = saga.progress } }
            defer { progress.withLock { $0[saga.record.id] = nil } }
            return await SagaExecution(saga, definition: definition, coordinator: self, crashes: crashes).run()
        }
    }

    /// Counts the stuck sagas. These include sagas that have waited a long time because no process can run them.
    func countStuck() async throws -> Int {
        let known: Set<String> = Set(names)
        return try await queue.read { store in
            let time: Int64 = store.now - SagaStore.stuckAfterMilliseconds
            let marked: Int? = try store.connection.queryValue(
                """
                SELECT (SELECT COUNT(*) FROM apus_sagas WHERE phase = 'stuck')
                    + (SELECT COUNT(*) FROM apus_sagas WHERE skipped_by IS NOT NULL AND owner IS NULL AND due_at_ms <= \(time))
                """)
            return try (marked ?? 0) + store.countWaiting(since: time) { !known.contains($0) }
        }
    }
}

extension SagaCoordinator: RunDriver {
    package func work(for claim: RunClaim, row: SQLRow, in connection: any SQLConnection) throws -> RunWork? {
        var record: SagaRecord
        do {
            record = try SagaRecord(row)
        } catch {
            // One damaged row must not keep the others from being claimed.
            try connection.execute(
                """
                UPDATE apus_sagas SET phase = 'stuck', error = \("cannot decode the row: \(SagaState.message(of: error))" as String),
                    \(RunTable.release), is_parked = 1, due_at_ms = \(RunTable.never)
                WHERE id = \(claim.id)
                """)
            return nil
        }
        record.resumeIfStuck()
        record.restoreRollbackCause()
        if let definition = definitions.withLock({ [name = record.name] in $0[name] }),
            let obstacle = try SagaStore.obstacle(for: record, of: definition, in: connection)
        {
            let skip: SQLQuery = SkipMark.assignments(for: claim, of: queue.runner, reason: obstacle)
            // Nothing has used the token.
            try connection.execute(each: ["UPDATE apus_sagas SET \(skip), token = token - 1 WHERE id = \(claim.id)"])
            return nil
        }
        return work(for: ClaimedSaga(record: record, fencingToken: claim.token))
    }

    package func runnerChanged(isRunning: Bool) {
        guard !isRunning else { return monitor.markStarted() }
        progress.withLock { $0 = [:] }
        metrics.stopped()
    }

    package func slotsChanged(active: Int) {
        metrics.counted(active: active)
        changeCapacity { _ in }
    }

    /// Saves each saga whose progress has been unsaved for `maxUnsavedTime`, so that its stored status stays current.
    package func periodicWrites() -> [@Sendable () async -> Void] {
        let limit: Int64 = clock.now() - settings.maxUnsavedTime.milliseconds
        return progress.withLock { Array($0.values) }.compactMap { $0.takeUnsaved(since: limit) }.map { unsaved in
            // Errors are ignored: this save only refreshes the status, and the saga's next regular save logs failures.
            { [store] in try? await store.save(unsaved) }
        }
    }

    package func maintain() async throws -> Bool {
        let stuck: Int = try await countStuck()
        metrics.counted(stuck: stuck)
        let overdue: Int = try await store.countOverdue()
        metrics.counted(overdue: overdue)
        return stuck == 0 && overdue == 0
    }
}
