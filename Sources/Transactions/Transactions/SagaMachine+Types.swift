import ApusResilience

extension SagaMachine {
    /// The definition of a step.
    struct Plan: Sendable {
        let hasCompensation: Bool
        let retry: RetryPolicy
        let compensationRetry: RetryPolicy
        /// The time after the action's first attempt beyond which no further attempt is scheduled.
        var deadline: Duration?
        var role: SagaStepRole?
        /// The name of the step that confirms this one, if it is a try.
        var confirmStep: String?

        /// Returns whether this plan can run a stored step. Plain steps may become a try and its confirm if both exist.
        func fits(_ step: SagaStepRecord, of record: SagaRecord) -> Bool {
            if let confirmStep, !record.steps.contains(where: { $0.name == confirmStep }) { return false }
            return step.role == role || step.role == nil && (role == .try || role == .confirm)
        }
    }

    /// One attempt at a step or at its compensation.
    struct Work: Hashable, Sendable {
        let index: Int
        let isCompensation: Bool
        let attempt: Int
        /// Identifies this attempt among all attempts of one `SagaMachine`.
        let ticket: Int
        let state: [UInt8]
    }

    enum Outcome: Hashable, Sendable {
        case succeeded(state: [UInt8])
        case aborted(reason: String, isFinal: Bool? = nil)
        /// The attempt may have taken effect.
        case failed(message: String, decision: RetryDecision)
        /// A call could not be sent (`SendingError`). Earlier calls of the attempt may have taken effect.
        case notSent(message: String, decision: RetryDecision)
        /// The step asks to be run again after `pause`.
        case waits(reason: String, pause: Duration)
        /// The stored state does not decode; nothing was tried.
        case unreadable(message: String)
    }

    enum Event: Hashable, Sendable {
        /// The record was read and claimed. `postponed` has the minimum delay of each due step for which the retry
        /// budget allows no attempt.
        case claimed(postponed: [Int: Duration] = [:])
        /// Sent instead of `claimed` or `finished` for a saga that keeps crashing a process. It makes the saga stuck.
        case parked(reason: String)
        /// The time that an `Action.wake` asked for has come.
        case woke(postponed: [Int: Duration] = [:])
        /// The record of the `save` with this revision is on disk.
        case saved(revision: Int)
        case finished(ticket: Int, Outcome)
        /// The coordinator is shutting down: begin no further attempt, and stop once the progress is saved.
        case stopRequested
        /// Save the outcome of the next attempt, even if `Skipping` would allow omitting that save.
        case saveRequested
        /// Another coordinator has the saga.
        case claimLost
    }

    enum Action: Hashable, Sendable {
        /// Write `recordToSave`, and keep or release the claim.
        case save(revision: Int, Claim)
        case run(Work)
        /// Send `woke` at this time, because a step becomes due while others still run.
        case wake(at: Int64)
        /// This step has become overdue.
        case alert(index: Int)
        /// End this execution. It is always the last action.
        case leave(Departure)
    }

    enum Claim: Hashable, Sendable {
        case kept
        case released(due: Int64)
    }

    enum Departure: Hashable, Sendable {
        case ended
        case waiting(until: Int64)
        case stopped
        case stuck
        case claimLost
    }

    /// Selects the successful steps after which no save is made. All cases but `nothing` require `Saga.hasFixedState`.
    enum Skipping: Sendable {
        case nothing
        /// Skips the save after a parallel step if no new step begins, because other steps of its stage still run.
        case branches
        /// Like `branches`, and also skips the save if the next steps are already stored as "may have run".
        case steps
    }
}
