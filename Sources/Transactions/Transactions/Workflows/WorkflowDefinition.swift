import ApusPrimitives

/// A type-erased `Workflow`, whose input and output are JSON texts.
struct WorkflowDefinition: Sendable {
    enum Ending: Sendable {
        case completed(output: String)
        case failed(String)
        /// The code has returned or thrown `WorkflowCancellation` after its run was cancelled.
        case cancelled(reason: String)
        case startsOver(input: String)
        /// The run is waiting, and no longer occupies a worker. A test that replays a recorded run also gets this
        /// result if the recording ends before the workflow does.
        case parked
        /// The worker is stopping, and another worker may continue the run immediately.
        case yields
        case stuck(String)
        /// The stored run does not match this version of the code, and another version may be able to continue it.
        case mismatch(String)
        /// The worker tried to stop the workflow by making its steps throw, but the workflow kept catching the errors.
        /// To end that loop, the worker suspends the workflow's task forever, which leaks the task's memory.
        case runaway
        /// A save failed or the task was cancelled, so the run has to be replayed from what the database holds.
        case abandoned(any Error)
    }

    struct Pass: Sendable {
        let ending: Ending
        let unsaved: WorkflowProgress

        /// The error that made the run fail, become stuck, or wait for another attempt of a step.
        var failure: String? {
            switch ending {
            case .failed(let error): "failed: \(error)"
            case .stuck(let reason), .mismatch(let reason): "parked: \(SagaState.message(reason))"
            case .runaway: "parked: \(WorkflowExecution.runaway)"
            case .completed, .cancelled, .startsOver, .parked, .yields, .abandoned: unsaved.pending?.error
            }
        }
    }

    let name: String
    let inputType: any Sendable.Type
    let outputType: any Sendable.Type
    let body: @Sendable @concurrent (_ input: String, WorkflowSteps) async throws -> String

    var partName: String { "the workflow '\(name)'" }

    /// Runs `body` from the start. Steps that are in `history` return their recorded results. Later steps are executed.
    ///
    /// - Parameter execution: Pass nil to only check that `body` matches `history`. It then stops where `history` ends.
    func play(_ history: WorkflowHistory, in execution: WorkflowExecution?) async -> Pass {
        let task = Locked<Task<Void, Never>?>(nil)
        return await withTaskCancellationHandler {
            // The body gets a task of its own, so that it can be abandoned if it never returns.
            await withCheckedContinuation { continuation in
                let started = Task {
                    let steps = WorkflowSteps(history, inputType: inputType, execution: execution) {
                        continuation.resume(returning: $0)
                    }
                    do {
                        try await (Simulation.world as? any PartSimulator)?.run(partName, as: .handler, for: nil) {}
                        steps.finish(.success(try await body(history.input, steps)))
                    } catch {
                        steps.finish(.failure(error))
                    }
                }
                task.withLock { $0 = started }
                if Task.isCancelled { started.cancel() }
            }
        } onCancel: {
            task.withLock { $0 }?.cancel()
        }
    }
}

/// The changes to a run that are not in the database yet. They are always saved before the run's next side effect.
struct WorkflowProgress: Sendable {
    /// The number of events that are already stored.
    var position: Int
    var events: [WorkflowHistory.Event] = []
    var pending: WorkflowStatus.Pending?
}
