import ApusResilience

extension SagaMachine {
    /// The settings of a step that the state machine needs, without the step's code.
    struct Plan: Sendable {
        let hasCompensation: Bool
        let retry: RetryPolicy
        let compensationRetry: RetryPolicy
        /// How long after its first attempt the action may still be retried; nil for no limit.
        var deadline: Duration?
        var role: SagaStepRole?
        /// The name of the matching confirm step; nil unless this is the try step of a try-confirm-cancel sequence.
        var confirmStep: String?

        /// Returns whether a stored step is compatible with this plan, which may come from newer code. The roles must
        /// match, except that a step stored without a role is also compatible with `.try` and `.confirm`.
        func fits(_ step: SagaStepRecord, of record: SagaRecord) -> Bool {
            // A try step needs its matching confirm step, which a saga stored by an older version may lack.
            if let confirmStep, !record.steps.contains(where: { $0.name == confirmStep }) { return false }
            return step.role == role || step.role == nil && (role == .try || role == .confirm)
        }
    }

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
        /// Something that the step needs is unavailable (`FailureClass.outage`). The attempt may have taken effect.
        case outage(message: String, decision: RetryDecision)
        /// The step has a programming error, or keeps crashing the service that it calls. It may have taken effect.
        case parked(message: String)
        /// The step asks to be run again after `pause`.
        case waits(reason: String, pause: Duration)
        /// The stored state or the payload of a signal cannot be decoded, so the step's code did not run.
        case unreadable(message: String)
    }

    enum Event: Hashable, Sendable {
        /// The coordinator has claimed the saga. If the retry budget delays the retries of some steps, `postponed` maps
        /// their indices to their delays.
        case claimed(postponed: [Int: Duration] = [:])
        /// The saga has repeatedly crashed this process. Mark the saga as stuck.
        case parked(reason: String)
        /// The timer of an `Action.wake` has fired. `postponed` has the same meaning as in `claimed`.
        case woke(postponed: [Int: Duration] = [:])
        /// The `Action.save` with this revision has been committed.
        case saved(revision: Int)
        case finished(ticket: Int, Outcome)
        /// The coordinator is shutting down: begin no further attempt, and stop once the progress is saved.
        case stopRequested
        /// Makes the next `finished` event save the saga. This is sent when a step has database writes of its own,
        /// because those writes must be committed in the same transaction as the saga's record.
        case saveRequested
        /// Another coordinator has taken over the saga.
        case claimLost
    }

    enum Action: Hashable, Sendable {
        /// Store the saga's record, and keep or release the claim on the saga. Then send `Event.saved` with `revision`.
        case save(revision: Int, Claim)
        case run(Work)
        /// Deliver `Event.woke` at this time. It is used when a step will become due while other steps still run.
        case wake(at: Int64)
        /// Report that undoing or confirming the step at `index` has been retried for too long.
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

    /// A saga normally saves its progress to the database after every step. These modes skip some of the saves, which
    /// is allowed only if the steps never change the saga's state (`Saga.hasFixedState`).
    enum Skipping: Sendable {
        case nothing
        /// Skips the saves within a group of parallel steps, until the last of them has finished.
        case branches
        /// Also skips the saves between consecutive steps that can be undone. After a crash, nobody knows which of
        /// these steps ran, so a rollback undoes them all.
        case steps
    }
}
