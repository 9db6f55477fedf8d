/// The status of a workflow run. Times are in milliseconds since 1970.
public struct WorkflowStatus: Hashable, Sendable, Codable {
    public enum Phase: String, Hashable, Sendable, Codable {
        /// The run waits for a worker on which its workflow is registered.
        case queued
        /// A worker has claimed the run.
        case running
        /// The run waits for a timer, a signal, a child or the next attempt of a step, and occupies no worker.
        case waiting
        /// The run cannot continue, for example because the deployed code no longer matches its history, or because the
        /// history is too large. Most stuck runs are retried periodically. A run waits for an operator instead if it
        /// keeps crashing its process, or if a step or job has no attempts left.
        case stuck
        case completed
        /// The workflow's body threw an error.
        case failed
        case cancelled

        public var isFinal: Bool { self == .completed || self == .failed || self == .cancelled }
    }

    /// A step or wait that has begun, and is not in the history yet.
    public struct Pending: Hashable, Sendable, Codable {
        public let kind: WorkflowHistory.Event.Kind
        public let name: String
        /// The time at which the attempt or the wait began.
        public var since: Int64
        /// The time at which the timer fires, the wait for a signal times out, or the next attempt is due.
        public var until: Int64?
        /// The number of attempts that have begun, if this is a step.
        public var attempts = 0
        /// The error of the last failed attempt, if this is a step.
        public var error: String?
        var failures: StepFailures?
        /// The signals among the alternatives, if this is a wait for several things. `kind` and `name` are of the first.
        var alternativeSignals: [String]?

        /// The names of the signals that would end this wait.
        public var signals: [String] { alternativeSignals ?? (kind == .signal ? [name] : []) }
    }

    public let id: String
    public let workflow: String
    public let phase: Phase
    /// Starts at 1. Each `WorkflowSteps.startOver` increments it, and so does the restart of a run that is still stored.
    public let generation: Int
    public let pending: Pending?
    /// The reason why the run is stuck, has failed or was cancelled.
    public let error: String?
    /// The ID of the run that started this one, if any. It becomes nil when that parent ends or starts over.
    public let parent: String?
    /// The worker that has claimed the run.
    public let owner: String?
    public let createdAt: Int64
    public let endedAt: Int64?
    /// The reason of a cancellation that was passed to the workflow's code. Until the run has ended, it is cleaning up.
    public internal(set) var cancelReason: String?

    /// The prefix of idempotency keys and child IDs. Run IDs can be reused, so the prefix includes the creation time.
    var prefix: String { "\(id)/\(createdAt)/\(generation)" }
}
