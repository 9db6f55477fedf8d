import ApusPrimitives

/// The clock by which the records that deduplicate work age. It nearly stands still while the component is down.
///
/// After a long downtime or the restore of an old backup, events and sagas continue where they were. By the wall clock, the
/// first purge would delete the records that they still need. This clock catches up over the following purges instead.
enum PurgeClock {
    /// The most that one purge advances it. It exceeds a day, because a test's clock runs maintenance only daily.
    private static let maxStep: Duration = .seconds(30 * 3_600)
    private static let stored: StoredTime = StoredTime(name: "apus.purge.clock")

    /// Returns its time in milliseconds since 1970; nil if it has not started.
    static func time(in sql: any SQLConnection) throws -> Int64? {
        try stored.read(in: sql)
    }

    /// Advances it towards `now`, and returns how far it is behind. Returns nil at its start, when that is not known.
    static func advance(to now: Int64, in database: any SQLDatabase) async throws -> Duration? {
        try await database.transaction { sql -> Duration? in
            let next: Int64? = try time(in: sql).map { min(now, $0 + maxStep.milliseconds) }
            try stored.write(next ?? now, in: sql)
            return next.map { .milliseconds(now - $0) }
        }
    }
}
