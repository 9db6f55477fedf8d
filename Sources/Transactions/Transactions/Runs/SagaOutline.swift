import ApusPrimitives

/// Describes the parts of a saga's definition that must stay compatible with the sagas already stored.
package struct SagaOutline: Sendable {
    package struct Step: Sendable {
        package let name: String
        package let role: SagaStepRole?
        package let hasCompensation: Bool
        package let isParallel: Bool
        /// The payload type of the signal for which this step waits; nil if it waits for none.
        package let signal: (any (Codable & Sendable).Type)?
    }

    package let name: String
    package let state: any (Codable & Sendable).Type
    /// The steps in order. In a try-confirm-cancel saga, the confirm steps are at the end.
    package let steps: [Step]

    init<State>(_ saga: Saga<State>) {
        name = saga.name
        state = State.self
        steps = saga.stages.flatMap { stage in
            stage.enumerated().map { index, step in
                Step(
                    name: step.name, role: step.role, hasCompensation: step.compensation != nil, isParallel: index > 0,
                    signal: step.signalType)
            }
        }
    }
}

extension SagaCoordinator {
    package var outlines: [SagaOutline] {
        definitions.withLock { $0.values.map(\.outline) }.sorted { $0.name < $1.name }
    }
}
