/// One run, as an entry of a `RunListing`. Times are in milliseconds since 1970.
package struct RunSummary: Hashable, Sendable, Codable {
    package let reference: RunReference
    /// The name of the job, workflow or saga.
    package let kind: String
    package let tenant: String?
    package let status: RunStatus
    /// The step that the run is executing or waiting for.
    package let step: String?
    /// The error that currently blocks the run, or else the error that ended it.
    package let error: String?
    package let startedAt: Int64
    package let endedAt: Int64?
    /// The time of the next attempt, or the end of a timer or a wait. It is in the past for a run that queues.
    package let nextAt: Int64?
    /// The service whose database stores the run. `RunEngine` leaves this and `partition` for its caller to fill in.
    package var service: String = ""
    package var partition: Int?

    package var position: RunPosition { RunPosition(startedAt: startedAt, id: reference.id) }
}

/// The status of a job, workflow or saga, or of one of its steps.
public enum RunStatus: String, Sendable, Codable, CaseIterable {
    /// It is being executed, or queues for that.
    case running
    /// It waits for its start time, a timer, a signal or a child.
    case waiting
    /// An attempt has failed, and another follows.
    case retrying
    /// The saga is undoing its steps.
    case compensating
    /// A compensation, or a confirm or cancel of a try-confirm-cancel, keeps failing.
    case overdue
    /// It cannot continue until an operator retries it, or deploys a version that can run it.
    case parked
    /// It has ended, and done all its work.
    case succeeded
    /// The saga has ended, and its steps are undone.
    case compensated
    /// It has ended with an error. A job or a workflow can be resumed.
    case failed
    /// The job or workflow was cancelled.
    case cancelled
    /// The step has not begun.
    case pending
    /// The step was left out, because an earlier one failed.
    case skipped

    /// The statuses that a whole run can have.
    package static let ofRuns: [RunStatus] = allCases.filter { $0 != .pending && $0 != .skipped }

    /// Whether a run with this status has yet to end.
    public var isUnfinished: Bool {
        [.running, .waiting, .retrying, .compensating, .overdue, .parked].contains(self)
    }
}

/// A position in the list of runs ordered by start time, which serves as the cursor for paging.
package struct RunPosition: Comparable, Hashable, Sendable, Codable {
    package let startedAt: Int64
    package let id: String

    package init(startedAt: Int64, id: String) {
        self.startedAt = startedAt
        self.id = id
    }

    /// Orders by start time, and then by the bytes of the ID, as SQLite and PostgreSQL do.
    package static func < (left: RunPosition, right: RunPosition) -> Bool {
        left.startedAt == right.startedAt
            ? left.id.utf8.lexicographicallyPrecedes(right.id.utf8) : left.startedAt < right.startedAt
    }
}
