package import ApusResilience

extension WorkflowSteps {
    /// Sends the action or the compensation of a step to the component that serves it.
    package typealias BranchSender = @Sendable (BranchCall, BranchHistory?) async throws -> Void

    /// A call that may have taken effect, and has not been undone.
    struct Undo {
        let name: String
        let action: BranchCall
        let startedAt: Int64
        let send: BranchSender
        var hasSucceeded: Bool = false
    }

    /// Undoes every `call` that has not been undone yet, the latest first. That includes one that failed or was interrupted.
    ///
    /// It works in a cancelled run too. Each undo is retried like a step without `retry`, and parks the run if it is rejected.
    public func undoAll() async throws {
        while let latest = undos.popLast() { try await undo(latest) }
    }

    /// Undoes the latest call with this name that has not been undone yet, if there is one.
    package func undo(named name: String) async throws {
        guard let index = undos.lastIndex(where: { $0.name == name }) else { return }
        try await undo(undos.remove(at: index))
    }

    /// Runs an action as a step, and remembers its compensation.
    package func call(_ name: String, retry: RetryPolicy?, _ send: @escaping BranchSender) async throws {
        // The callee needs this time to tell a purged barrier from a missing one.
        let start: Int64 = try await recordedTime()
        let action = BranchCall(.action, transactionID: prefix, branch: label("call \(name)", name))
        undos.append(Undo(name: name, action: action, startedAt: start, send: send))
        let clock: SteadyClock? = execution?.worker.clock
        try await step(name, retry: retry, timeout: Self.defaultTimeout, coding: .nothing) { context in
            var branch: BranchCall = action
            branch.fencingToken = context.fencingToken
            let history = BranchHistory(
                now: clock?.wall() ?? start, actionStartedAt: start, undoStartedAt: nil, hasSucceeded: false)
            try await send(branch, context.attempt > 1 ? history : nil)
        }
        undos[undos.count - 1].hasSucceeded = true
    }

    private func undo(_ undo: Undo) async throws {
        let clock: SteadyClock? = execution?.worker.clock
        try await cleanUp {
            let start: Int64 = try await recordedTime()
            try await step(
                "undo \(undo.name)", retry: nil, timeout: Self.defaultTimeout, coding: .nothing, mustSucceed: true
            ) { context in
                var branch: BranchCall = undo.action
                branch.operation = .compensation
                branch.fencingToken = context.fencingToken
                let history = BranchHistory(
                    now: clock?.wall() ?? start, actionStartedAt: undo.startedAt, undoStartedAt: start,
                    hasSucceeded: undo.hasSucceeded)
                try await undo.send(branch, history)
            }
        }
    }
}
