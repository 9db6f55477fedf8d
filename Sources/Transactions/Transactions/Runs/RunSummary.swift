/// One saga or workflow run, as an entry of a `RunListing`. Times are in milliseconds since 1970.
package struct RunSummary: Hashable, Sendable, Codable {
    package let reference: RunReference
    package let name: String
    package let status: RunStatus
    /// The step that the run is executing or waiting for.
    package let step: String?
    /// The error that currently blocks the run, or else the error that ended it.
    package let error: String?
    package let startedAt: Int64
    package let endedAt: Int64?
    /// The service whose database stores the run. `RunEngine` leaves this and `partition` for its caller to fill in.
    package var service: String = ""
    package var partition: Int?

    package var position: RunPosition { RunPosition(startedAt: startedAt, id: reference.id) }
}

package enum RunStatus: String, Sendable, Codable, CaseIterable {
    case running, waiting, retrying, compensating, overdue, stuck
    case succeeded, compensated, failed, cancelled
    /// These two statuses apply only to steps.
    case pending, skipped

    package var isUnfinished: Bool {
        [.running, .waiting, .retrying, .compensating, .overdue, .stuck].contains(self)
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
