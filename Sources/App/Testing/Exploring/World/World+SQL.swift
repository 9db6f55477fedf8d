import ApusPrimitives
import CSimulation

extension World: SQLSimulator {
    /// Rolls a transaction back, so that it runs again.
    private struct Conflict: Error {}

    private static let commitFaults: [Fault] = [
        .crashBefore, .crashAfter, .unconfirmedCommit, .lostCommit, .repeatedTransaction, .pause, .clockJumpForward,
        .clockJumpBack, .secondInstance,
    ]
    private static let unknownOutcome: SQLError = SQLError(.outcomeUnknown, "the connection broke during the commit")

    func transaction<T: Sendable>(
        on path: String?, _ body: @escaping Body<T>, run: (@escaping Body<T>) async throws -> T
    ) async throws -> T {
        let process: SimulatedProcess = current
        polls.noteWork(of: apus_sim_task())
        let fault: Locked<Fault?> = Locked(nil)
        let task: UInt = apus_sim_task_address()
        do {
            let value: T = try await run { [self] connection in
                guard process.isAlive else { throw CancellationError() }
                let recorder: RecordingConnection = RecordingConnection(connection, awaitedBy: task)
                let value: T = try body(recorder)
                guard !recorder.changes.isEmpty else { return value }
                let injected: Fault? = try commit(recorder, on: path, in: process)
                fault.withLock { $0 = injected }
                return value
            }
            await process.stopIfCrashed()
            if fault.withLock({ $0 }) == .unconfirmedCommit { throw Self.unknownOutcome }
            return value
        } catch is Conflict {
            try await Task.sleep(for: Self.shortDelay)
            return try await transaction(on: path, body, run: run)
        }
    }

    func read<T: Sendable>(on path: String?, _ body: @escaping Body<T>, run: (@escaping Body<T>) async throws -> T)
        async throws -> T
    {
        guard current !== host else { return try await run(body) }
        let statements: Locked<[RecordingConnection.Statement]> = Locked([])
        let value: T = try await run { connection in
            let recorder: RecordingConnection = RecordingConnection(connection)
            defer { statements.withLock { $0 = recorder.queries } }
            return try body(recorder)
        }
        guard polls.isIdle(task: apus_sim_task(), statements.withLock({ $0 }), on: path) else { return value }
        try await polls.change(of: path).waitForAWhile()
        return try await run(body)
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
        // The platform's own tables only add noise beside those of the application.
        let own: [String] = recorder.changes.filter { !$0.contains(" apus_") && !$0.hasSuffix(markSuffix) }
        let text: String = "commits \((own.isEmpty ? Self.asInSeeds(recorder.changes) : own).joined(separator: ", "))"
        // A coordinator or worker stores its clock every second of a wait. These would be most of the points.
        let isTick: Bool = own.isEmpty && recorder.changes.allSatisfy { $0.hasSuffix("_clock") }
        let fault: Fault? =
            process === host || isTick ? nil : faults.fault(at: "\(process.role) \(text)", among: Self.commitFaults)
        if let fault {
            RunLog.note("\(process.name) \(text): \(fault)", as: .fault, frames: recorder.frames)
            apply(fault, to: process)
        } else if !own.isEmpty, faults.isRunning, process !== host {
            RunLog.note("\(process.name) \(text)", frames: recorder.frames)
        }
        if fault == .crashBefore || fault == .crashAfter { crash(process) }
        if fault == .crashBefore { throw CancellationError() }
        if fault == .lostCommit { throw Self.unknownOutcome }
        if fault == .repeatedTransaction { throw Conflict() }
        version += 1
        polls.noteChange(of: path)
        self.recorder?.noteCommit("\(process.name) \(text)", on: path, recorder.base)
        return fault
    }
}
