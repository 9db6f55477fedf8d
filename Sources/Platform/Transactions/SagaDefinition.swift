import ApusPrimitives
import ApusResilience
import Foundation

/// A saga without the type of its state: the state is JSON between steps, as it is on disk.
struct SagaDefinition: Sendable {
    /// The state of one saga, as its steps get it.
    struct Held: Sendable {
        var json: [UInt8]
        /// Kept between steps only for `Saga.hasFixedState`.
        var value: (any Sendable)?
    }

    let name: String
    let plans: [String: SagaMachine.Plan]
    /// Runs one attempt. Throws `CancellationError` only when the task was cancelled.
    let attempt:
        @Sendable (_ isCompensation: Bool, inout Held, SagaContext, TimeSource) async throws(CancellationError) ->
            SagaMachine.Outcome

    init<State>(_ saga: Saga<State>) {
        name = saga.name
        plans = Dictionary(
            uniqueKeysWithValues: saga.steps.map { step in
                let plan = SagaMachine.Plan(
                    hasCompensation: step.compensation != nil, retry: step.retry,
                    compensationRetry: step.compensationRetry, deadline: step.deadline)
                return (step.name, plan)
            })
        let byName = Dictionary(uniqueKeysWithValues: saga.steps.map { ($0.name, $0) })
        attempt = { isCompensation, held, context, time throws(CancellationError) in
            guard let step = byName[context.step], let body = isCompensation ? step.compensation : step.action else {
                return .unreadable(message: "the saga \(saga.name) has no step \(context.step)")
            }
            let decoded: State
            do {
                decoded = try held.value.flatMap { $0 as? State } ?? SagaState.decode(held.json)
                if saga.hasFixedState { held.value = decoded }
            } catch {
                return .unreadable(
                    message:
                        "cannot decode the stored state of the saga \(saga.name): \(SagaState.message(of: error))")
            }
            do {
                let deadline = Deadline(after: step.timeout, from: time.now())
                let changed = try await deadline.run(on: time) {
                    var state = decoded
                    try await body(&state, context)
                    return saga.hasFixedState ? nil : try SagaState.encode(state)
                }
                held.json = changed ?? held.json
                return .succeeded(state: held.json)
            } catch let abort as SagaAbort {
                return .aborted(reason: SagaState.message(abort.reason))
            } catch let wait as SagaWait {
                return .waits(reason: SagaState.message(wait.reason), pause: wait.pause)
            } catch is CancellationError {
                // Only the end of the coordinator cancels a step; anything else is the step's own doing, and a failure.
                if Task.isCancelled { throw CancellationError() }
                return .failed(message: "cancelled", decision: .retry)
            } catch {
                if Task.isCancelled { throw CancellationError() }
                return .failed(message: SagaState.message(of: error), decision: step.classify(error))
            }
        }
    }
}

enum SagaState {
    /// An error's text in a saga's row is cut here, in characters.
    static let maxMessageLength = 500

    static func encode(_ state: some Encodable) throws -> [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        return [UInt8](try encoder.encode(state))
    }

    static func decode<State: Decodable>(_ state: [UInt8]) throws -> State {
        try JSONDecoder().decode(State.self, from: Data(state))
    }

    static func message(of error: any Error) -> String {
        message(String(describing: error))
    }

    /// `text` without what the database cannot hold: a record that cannot be saved would never get on.
    static func message(_ text: String) -> String {
        String(String.UnicodeScalarView(text.prefix(maxMessageLength).unicodeScalars.filter { $0 != "\0" }))
    }
}
