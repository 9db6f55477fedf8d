/// The error that a workflow's calls throw once its run has been cancelled.
///
/// It is no `WorkflowError`, so code that handles the failure of a step does not continue by mistake. Catch it to undo
/// the run's work in `WorkflowSteps.cleanUp`. A step that the cancellation has interrupted may have taken effect.
public struct WorkflowCancellation: Error, Hashable, Sendable, CustomStringConvertible {
    /// The reason that was given for the cancellation.
    public let reason: String

    public var description: String { "the run was cancelled: \(reason)" }
}

extension WorkflowSteps {
    /// Runs `body`, whose calls work even if the run is cancelled, before or meanwhile.
    public func cleanUp<Value>(_ body: () async throws -> Value) async rethrows -> Value {
        cleanUpDepth += 1
        defer { cleanUpDepth -= 1 }
        return try await body()
    }

    /// Throws `WorkflowCancellation` if the run is cancelled at this point of its code, which it records at the first time.
    ///
    /// - Parameter calls: the call that the code is about to make, or its alternatives; empty for `startOver`.
    func checkCancellation(before calls: [WorkflowCall]) async throws {
        if recorded.first?.kind == .cancellation {
            cancellation = WorkflowCancellation(reason: recorded.removeFirst().value ?? "")
        }
        // Starting over would forget that the run is cancelled.
        guard cleanUpDepth == 0 || calls.isEmpty else { return }
        if cancellation == nil, recorded.isEmpty, let reason = cancelReason, let execution {
            try checkHistory(fits: calls)
            let event = Event(kind: .cancellation, name: calls.first?.name ?? "startOver", value: reason)
            try await commit(in: execution) { row in
                try row.cancelChildren(reason: reason)
                return .continues(event)
            }
            execution.worker.queue.checkStops()
            cancellation = WorkflowCancellation(reason: reason)
        }
        guard let cancellation else { return }
        await countRejectedCall()
        throw cancellation
    }
}
