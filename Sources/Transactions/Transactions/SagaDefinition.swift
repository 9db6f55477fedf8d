import ApusPrimitives
import ApusResilience

/// A type-erased saga. Between steps the state is JSON, as it is on disk.
final class SagaDefinition: Sendable {
    /// Runs the code of a step, and returns the new state.
    ///
    /// - Throws: what the step throws, or `SagaState.Unreadable`.
    typealias Body = @Sendable (SagaAttempt) async throws -> [UInt8]

    final class Operation: Sendable {
        /// The value of `SagaContext.step`, normally the step's own name. The confirm step of a try-confirm-cancel uses
        /// the try step's name instead, so that the called service knows which try to confirm.
        let branch: String
        let timeout: Duration
        let classify: @Sendable (any Error) -> RetryDecision
        let body: Body
        let checkSignal: (@Sendable ([UInt8]) throws -> Void)?
        let metrics: SagaMetrics.Step

        init<State>(_ step: SagaStep<State>, of saga: String, body: @escaping Body) {
            branch = step.branch ?? step.name
            timeout = step.timeout
            classify = step.classify
            self.body = body
            checkSignal = step.checkSignal
            metrics = SagaMetrics.Step(saga: saga, step: step.name)
        }
    }

    let outline: SagaOutline
    let name: String
    let plans: [String: SagaMachine.Plan]
    let actions: [String: Operation]
    let compensations: [String: Operation]
    let skipping: SagaMachine.Skipping
    /// Decodes the saga's state from JSON, if the steps only read that state (`Saga.hasFixedState`). All steps can then
    /// share the decoded value. Returns nil if the steps may change the state, or if decoding fails.
    let fixedState: @Sendable ([UInt8]) -> (any Sendable)?
    /// Returns the write for the end of a saga, given the result of `fixedState` and the JSON. Nil if there is none.
    let writeAtEnd: (@Sendable (_ fixedState: (any Sendable)?, _ json: [UInt8], SagaStatus) throws -> SagaWrite)?
    private let checkState: @Sendable ([UInt8]) throws -> Void

    init<State>(_ saga: Saga<State>) {
        precondition(
            saga.hasFixedState || saga.checkpoints == .everyStep,
            "the saga \(saga.name) needs hasFixedState to save only at decisions")
        outline = SagaOutline(saga)
        name = saga.name
        skipping = saga.checkpoints == .decisions ? .steps : saga.hasFixedState ? .branches : .nothing
        let byName = Dictionary(uniqueKeysWithValues: saga.stages.joined().map { ($0.name, $0) })
        let plans: [String: SagaMachine.Plan] = byName.mapValues { step in
            SagaMachine.Plan(
                hasCompensation: step.compensation != nil, retry: step.retry,
                compensationRetry: step.compensationRetry, deadline: step.deadline, role: step.role,
                confirmStep: step.confirm?.name)
        }
        self.plans = plans
        let merges = saga.stages.contains { $0.count > 1 } || byName.values.contains { $0.role == .try }
        func operation(_ body: @escaping SagaStep<State>.Body, of step: SagaStep<State>, undoes: Bool) -> Operation {
            let coded: Body = saga.hasFixedState ? Self.reading(body) : Self.changing(body, merges: merges)
            guard let simulator = Simulation.world as? any PartSimulator else {
                return Operation(step, of: saga.name, body: coded)
            }
            let part: String = "the \(undoes ? "compensation of" : "step") '\(step.name)' of the saga '\(saga.name)'"
            let canCancel: Bool = !undoes && Self.canCompensate(at: step, of: saga, plans: plans)
            let hasCompensation: Bool = step.compensation != nil
            simulator.declare(part)
            return Operation(step, of: saga.name) { attempt in
                // The simulator may cancel the saga here only if the saga can still roll back (`canCancel`). A step
                // with no compensation cannot be undone once it has run, so it is cancellable only before its first
                // attempt.
                let isCancellable: Bool = canCancel && (hasCompensation || attempt.work.attempt == 1)
                let role: PartRole = isCancellable ? .cancellableStep(hasCompensation: hasCompensation) : .work
                return try await simulator.run(part, as: role, for: attempt.context.sagaID) { try await coded(attempt) }
            }
        }
        actions = byName.mapValues { operation($0.action, of: $0, undoes: false) }
        compensations = byName.compactMapValues { step in
            step.compensation.map { operation($0, of: step, undoes: true) }
        }
        fixedState = { [isFixed = saga.hasFixedState] json in
            guard isFixed else { return nil }
            do { return try SagaState.decode(json) as State } catch { return nil }
        }
        if let writes = saga.writesAtEnd {
            writeAtEnd = { fixedState, json, status in
                let state: State = try fixedState.flatMap { $0 as? State } ?? SagaState.decode(json)
                return writes.write(SagaEnd(state: state, status: status, trace: SagaTraces.active))
            }
        } else {
            writeAtEnd = nil
        }
        checkState = { _ = try SagaState.decode($0) as State }
    }

    /// Returns why the stored saga must be left to another version of the program, such as a step that this version
    /// lacks. Returns nil if this version can continue the saga, or if another version would not help.
    func obstacle(for record: SagaRecord) -> String? {
        if let mismatch = record.mismatch(with: plans) { return mismatch }
        do {
            try checkState(record.state)
            return nil
        } catch {
            let isNeeded: Bool = !record.neededSteps.isEmpty || writeAtEnd != nil
            // This version of the program cannot decode the saga's state. Leave the saga to another version only if
            // there is code left to run and the state is valid JSON.
            guard isNeeded, SagaState.isJSON(record.state) else { return nil }
            return SagaState.unreadableState(record.state, of: name, error: error)
        }
    }

    /// Returns whether a timeout, a retry limit or an operator's cancellation can roll the saga back at `step`. An
    /// operator cannot cancel once the saga has reached a step that must succeed (a point of no return).
    private static func canCompensate<State>(
        at step: SagaStep<State>, of saga: Saga<State>, plans: [String: SagaMachine.Plan]
    ) -> Bool {
        if step.role != .confirm, step.deadline != nil || step.retry.maxAttempts != .max { return true }
        let stage: Int = saga.stages.firstIndex { $0.contains { $0.name == step.name } } ?? 0
        return !saga.stages[...stage].joined().contains { plans[$0.name]?.isPointOfNoReturn == true }
    }

    private static func reading<State: Codable & Sendable>(_ body: @escaping SagaStep<State>.Body) -> Body {
        { attempt in
            var state: State = try attempt.state()
            try await body(&state, attempt.context)
            return attempt.work.state
        }
    }

    private static func changing<State: Codable & Sendable>(_ body: @escaping SagaStep<State>.Body, merges: Bool)
        -> Body
    {
        { attempt in
            var state: State = try attempt.state()
            // Saving the whole state could erase data from a parallel step (`merges`) or from another program version
            // (`!hasOwnState`). In those cases, save only what `body` changes. To find the changes, encode `state`
            // before and after `body`. The JSON in the database cannot serve as `before`, because the same `Set` may be
            // in a different order there.
            let before = merges || !attempt.hasOwnState ? try SagaState.encode(state) : nil
            try await body(&state, attempt.context)
            let changed = try SagaState.encode(state)
            guard let before else { return changed }
            if attempt.hasOwnState { return SagaState.applying(changed, from: before, to: attempt.work.state) }
            try SagaState.checkKeepsMembers(of: attempt.work.state, before: before, after: changed)
            return SagaState.preserving(attempt.work.state, before: before, after: changed, as: State.self)
        }
    }
}
