import CSimulation
import Dispatch

/// What a timeline says about a call between components, beyond its method.
struct CallSite: Sendable {
    /// The call that the current task makes. Its attempts run in tasks of their own, whose stacks do not show the application.
    @TaskLocal static var current: CallSite?

    let isCompensation: Bool
    let frames: [UInt64]
}

private protocol StepCall {
    var branch: BranchCall { get }
}

extension StepMethod.Call: StepCall {}

extension World {
    func calling<Output>(with input: some Sendable, _ call: () async throws -> Output) async throws -> Output {
        let task: UInt = apus_sim_task_address()
        // The asynchronous calls of a task can be read only while it is suspended.
        let frames: [UInt64] = await withUnsafeContinuation { waiter in
            DispatchQueue.global().async { waiter.resume(returning: RunLog.frames(awaitedBy: task)) }
        }
        let isCompensation: Bool = (input as? any StepCall).map { $0.branch.operation.undoes } ?? false
        return try await CallSite.$current.withValue(CallSite(isCompensation: isCompensation, frames: frames)) {
            try await call()
        }
    }
}
