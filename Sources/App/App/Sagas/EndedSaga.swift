public import ApusObservability

/// A saga whose end is being stored. See `ComponentContext.saga(_:of:checkpoints:steps:endedEach:)`.
public struct EndedSaga<State: Sendable>: Sendable {
    /// The last state.
    public let state: State
    /// The final phase and the steps.
    public let status: SagaStatus
    /// The span of the saga, for the events that its end publishes.
    public let trace: TraceContext?
}
