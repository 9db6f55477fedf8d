import ApusPrimitives
import ApusSQL

/// Connects the transactions of a process with its relay of the same outbox.
///
/// On PostgreSQL, the messages of all transactions that share a commit become one row for each topic. The feed keeps the
/// latest row, so that an idle relay need not read it.
package final class OutboxFeed: Sendable {
    /// A transaction of the feed's database.
    package struct Transaction: Sendable {
        @TaskLocal package static var current: Transaction?

        let feed: OutboxFeed
        /// Whether a run of its body has added a message, so that its end should wake the relay.
        let hasAdded: Locked<Bool> = Locked(false)

        package init(of feed: OutboxFeed) { self.feed = feed }

        package var needsRelay: Bool { hasAdded.withLock { $0 } }
    }

    private struct Addition: Sendable {
        let topic: String
        let messages: [Message]
    }

    private enum Latest {
        case nothing
        case one(OutboxBatch)
        case several
    }

    private let latest: Locked<Latest> = Locked(.nothing)

    package init() {}

    func add(_ messages: [Message], to topic: String, in connection: any SQLGathering) throws {
        try connection.gather(
            SQLGathered(Addition(topic: topic, messages: messages)) { [self] values in
                insertions(of: values.compactMap { $0 as? Addition })
            })
    }

    /// Returns the row that was written since the last call, if there is only one. It may not have been committed.
    func takeOnlyRow() -> OutboxBatch? {
        if case .one(let batch) = latest.withLock({ exchange(&$0, with: .nothing) }) { batch } else { nil }
    }

    private func insertions(of additions: [Addition]) -> [SQLQuery] {
        let now: Int = Outbox.lowestPosition
        return Dictionary(grouping: additions, by: \.topic).sorted { $0.key < $1.key }.flatMap { topic, additions in
            OutboxRow.rows(of: additions.flatMap(\.messages)).map { row in
                latest.withLock { latest in
                    latest = if case .nothing = latest { .one(OutboxBatch(row, of: topic)) } else { .several }
                }
                return row.insertion(into: topic, at: now)
            }
        }
    }
}
