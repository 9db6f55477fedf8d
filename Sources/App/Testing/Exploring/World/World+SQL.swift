import ApusPrimitives
import CSimulation

extension World: SQLSimulator {
    /// Rolls a transaction back, so that it runs again.
    private struct Conflict: Error {
        /// Whether it stands for a pause before the transaction began.
        let isPause: Bool
    }

    private static let commitFaults: [Fault] = [
        .crashBefore, .crashAfter, .unconfirmedCommit, .lostCommit, .repeatedTransaction, .pause, .clockJumpForward,
        .clockJumpBack, .secondInstance,
    ]
    private static let ownCommitFaults: [Fault] = [.slowResponse, .pauseBefore, .pauseAfter]
    private static let unknownOutcome: SQLError = SQLError(.outcomeUnknown, "the connection broke during the commit")

    func transaction<T: Sendable>(
        on path: String?, _ body: @escaping Body<T>, run: @escaping @Sendable (@escaping Body<T>) async throws -> T
    ) async throws -> T {
        let process: SimulatedProcess = current
        polls.noteWork(of: apus_sim_task())
        let fault: Locked<Fault?> = Locked(nil)
        do {
            let value: T = try await run(
                recording(body) { [self] recorder in
                    let injected: Fault? =
                        try recorder.changes.isEmpty
                        ? passRead(recorder, in: process) : commit(recorder, on: path, in: process)
                    fault.withLock { $0 = injected }
                })
            await process.stopIfCrashed()
            if fault.withLock({ $0 }) == .unconfirmedCommit { throw Self.unknownOutcome }
            await waitOut(fault.withLock { $0 })
            return value
        } catch let conflict as Conflict where conflict.isPause {
            // It was on its way, so a deadline or a lock that has expired meanwhile does not cancel it.
            return try await Task { [self] in try await transaction(on: path, body, run: run) }.value
        } catch is Conflict {
            try await Task.sleep(for: Self.shortDelay)
            return try await transaction(on: path, body, run: run)
        }
    }

    func read<T: Sendable>(on path: String?, _ body: @escaping Body<T>, run: (@escaping Body<T>) async throws -> T)
        async throws -> T
    {
        let process: SimulatedProcess = current
        guard process !== host else { return try await run(body) }
        let statements: Locked<[RecordingConnection.Statement]> = Locked([])
        let fault: Locked<Fault?> = Locked(nil)
        let value: T = try await run(
            recording(body) { [self] recorder in
                let queries: [RecordingConnection.Statement] = recorder.queries
                let injected: Fault? = passRead(recorder, in: process)
                statements.withLock { $0 = queries }
                fault.withLock { $0 = injected }
            })
        let isIdle: Bool = polls.isIdle(task: apus_sim_task(), statements.withLock({ $0 }), on: path)
        await waitOut(fault.withLock { $0 })
        guard isIdle, fault.withLock({ $0 }) == nil else { return value }
        try await polls.change(of: path).waitForAWhile()
        return try await run(body)
    }

    /// Returns a body that works for the current task on the database's queue, and passes its statements to `end` if it succeeds.
    private func recording<T>(_ body: @escaping Body<T>, end: @escaping @Sendable (RecordingConnection) throws -> Void)
        -> Body<T>
    {
        let (process, task, request) = (current, apus_sim_task_address(), apus_sim_request())
        return { [self] connection in
            guard process.isAlive else { throw CancellationError() }
            apus_sim_set_request(request)
            let recorder = RecordingConnection(connection, of: system.layout.application, awaitedBy: task)
            let value: T
            do {
                value = try body(recorder)
            } catch  where process !== host && !recorder.site.details.isEmpty {
                RunLog.note(
                    "\(process.name) rolls back: \(error)", details: recorder.site.details, frames: recorder.site.frames
                )
                throw error
            }
            try end(recorder)
            return value
        }
    }

    /// Passes the point of statements that have changed nothing, if they concern the application.
    private func passRead(_ recorder: RecordingConnection, in process: SimulatedProcess) -> Fault? {
        guard process !== host, !recorder.reads.isEmpty else { return nil }
        let fault: Fault? = pass(
            recorder.reads.joined(separator: ", "), in: process, among: [.slowResponse, .pauseAfter], at: recorder.site,
            maxOffered: Self.maxOfferedReads)
        finish(fault, in: process)
        return fault
    }

    /// Ends the name of a change to the `DatabaseMark`, which every process advances periodically.
    private var markSuffix: String { " \(system.layout.application)_mark" }

    /// Returns the changes by which stored seeds name a commit: its barrier or marker is inserted before the writes of its body.
    private static func asInSeeds(_ changes: [String]) -> [String] {
        let tables: [String] = ["apus_inbox", "apus_keyed_inbox", "apus_saga_ids", "apus_requests", "apus_barrier"]
        guard !changes.contains("UPDATE apus_sagas"),
            let table = tables.first(where: { changes.contains("INSERT \($0)") })
                ?? (changes.contains("UPDATE apus_barrier") ? "apus_barrier" : nil)
        else { return changes }
        let rest: [String] = changes.filter { !$0.hasSuffix(" \(table)") }
        return ["INSERT \(table)"] + rest + (table == "apus_requests" ? ["UPDATE apus_requests"] : [])
    }

    /// Passes the point of a commit, which then happens unless this throws.
    private func commit(_ recorder: RecordingConnection, on path: String?, in process: SimulatedProcess) throws
        -> Fault?
    {
        let changes: [String] = try recorder.changesOfScenario()
        // The platform's own tables only add noise beside those of the application.
        let own: [String] = changes.filter { !$0.contains(" apus_") && !$0.hasSuffix(markSuffix) }
        let text: String = "commits \((own.isEmpty ? Self.asInSeeds(changes) : own).joined(separator: ", "))"
        // A coordinator or worker stores its clock every second of a wait. These would be most of the points.
        let isTick: Bool = own.isEmpty && changes.allSatisfy { $0.hasSuffix("_clock") }
        // These come with time, and would multiply the runs of a scenario that advances the clock.
        let isPeriodic: Bool = changes.allSatisfy { $0.hasSuffix(markSuffix) || $0.hasSuffix(" apus_jobs") }
        var fault: Fault?
        if process !== host, !isTick {
            fault = pass(
                text, in: process, among: Self.commitFaults + (own.isEmpty ? [] : Self.ownCommitFaults),
                at: recorder.site, isNotable: !own.isEmpty, maxOffered: isPeriodic ? 0 : .max)
            finish(fault, in: process)
            if !own.isEmpty { hasWorked = true }
        }
        if fault == .crashBefore || fault == .crashAfter { crash(process) }
        if fault == .crashBefore { throw CancellationError() }
        if fault == .lostCommit { throw Self.unknownOutcome }
        if fault == .repeatedTransaction || fault == .pauseBefore { throw Conflict(isPause: fault == .pauseBefore) }
        version += 1
        polls.noteChange(of: path)
        self.recorder?.noteCommit("\(process.name) \(text)", on: path, recorder.base)
        return fault
    }
}
