import ApusPrimitives
import ApusResilience

/// A saga without the type of its state: the state is JSON between steps, as it is on disk.
final class SagaDefinition: Sendable {
    /// The state of one saga, as its steps get it.
    struct Held: Sendable {
        var json: [UInt8]
        /// Kept between steps only for `Saga.hasFixedState`.
        var value: (any Sendable)?
    }

    let name: String
    let plans: [String: SagaMachine.Plan]
    /// The name of the try, by that of its confirm.
    let branches: [String: String]
    let skipping: SagaMachine.Skipping
    /// Returns the outcome of an attempt that has failed with an error.
    let failure: @Sendable (_ step: String, any Error) -> SagaMachine.Outcome
    /// Runs one attempt. Throws `CancellationError` only when the task was cancelled.
    let attempt:
        @Sendable (_ step: String, inout Held, SagaContext, TimeSource) async throws(CancellationError) ->
            SagaMachine.Outcome

    init<State>(_ saga: Saga<State>) {
        precondition(
            saga.hasFixedState || saga.checkpoints == .everyStep,
            "the saga \(saga.name) needs hasFixedState to save only at decisions")
        name = saga.name
        skipping = saga.checkpoints == .decisions ? .steps : saga.hasFixedState ? .branches : .nothing
        let byName = Dictionary(uniqueKeysWithValues: saga.stages.joined().map { ($0.name, $0) })
        plans = byName.mapValues { step in
            SagaMachine.Plan(
                hasCompensation: step.compensation != nil, retry: step.retry,
                compensationRetry: step.compensationRetry, deadline: step.deadline, role: step.role,
                confirmStep: step.confirm?.name)
        }
        branches = byName.compactMapValues(\.branch)
        let merges = saga.stages.contains { $0.count > 1 } || byName.values.contains { $0.role == .try }
        failure = { name, error in
            let decision = error is SagaAbort ? .stop : byName[name]?.classify(error) ?? .retry
            return .failed(message: SagaState.message(of: error), decision: decision)
        }
        attempt = { [failure] name, held, context, time throws(CancellationError) in
            let isCompensation = context.operation == .compensation || context.operation == .cancel
            guard let step = byName[name], let body = isCompensation ? step.compensation : step.action else {
                return .unreadable(message: "the saga \(saga.name) has no step \(name)")
            }
            let decoded: State
            do {
                decoded = try held.value.flatMap { $0 as? State } ?? SagaState.decode(held.json)
                if saga.hasFixedState, held.value == nil { held.value = decoded }
            } catch {
                return .unreadable(
                    message:
                        "cannot decode the stored state of the saga \(saga.name): \(SagaState.message(of: error))")
            }
            do {
                // A set is written in another order once it has been read, which would look like a change of this branch.
                let before = merges && !saga.hasFixedState ? try SagaState.encode(decoded) : nil
                let deadline = Deadline(after: step.timeout, from: time.now())
                let changed = try await deadline.run(on: time) {
                    var state = decoded
                    try await body(&state, context)
                    return saga.hasFixedState ? nil : try SagaState.encode(state)
                }
                guard let changed, let before else { return .succeeded(state: changed ?? held.json) }
                return .succeeded(
                    state: SagaState.merge(changed, from: before, into: held.json, overwriting: true) ?? changed)
            } catch let unreadable as SagaState.Unreadable {
                return .unreadable(message: SagaState.message(unreadable.message))
            } catch let abort as SagaAbort {
                return .aborted(reason: SagaState.message(abort.reason), isFinal: abort.isFinal)
            } catch let wait as SagaWait {
                return .waits(reason: SagaState.message(wait.reason), pause: wait.pause)
            } catch is CancellationError {
                // Only the end of the coordinator cancels a step; anything else is the step's own doing, and a failure.
                if Task.isCancelled { throw CancellationError() }
                return .failed(message: "cancelled", decision: .retry)
            } catch {
                if Task.isCancelled { throw CancellationError() }
                return failure(name, error)
            }
        }
    }
}
