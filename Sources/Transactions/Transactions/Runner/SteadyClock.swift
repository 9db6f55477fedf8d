import ApusPrimitives
import ApusSQL

/// The clock for scheduling sagas and workflows, in milliseconds since 1970. If the wall clock is set back by more than
/// a second, this clock continues from its last reading, and so runs ahead of the wall clock.
///
/// The latest reading is stored in the database, so the clock also continues after a restart. All processes that share
/// the database follow the clock that is furthest ahead.
final class SteadyClock: Sendable {
    /// The largest backward jump of the wall clock that is accepted as normal skew, without a correction.
    static let toleranceMilliseconds: Int64 = 1_000
    private static let minWriteIntervalMilliseconds: Int64 = 1_000

    let wall: @Sendable () -> Int64
    private let state = Locked<(last: Int64, lead: Int64)>((0, 0))

    init(_ wall: @escaping @Sendable () -> Int64) {
        self.wall = wall
    }

    /// Returns the migration that creates the clock's table, in a `group` of its own.
    static func migration(table: String) -> SQLMigration {
        SQLMigration(
            "1 clock", group: table,
            statements: ["CREATE TABLE \(raw: table) (id BIGINT NOT NULL PRIMARY KEY, time_ms BIGINT NOT NULL)"])
    }

    /// The milliseconds by which `now()` is ahead of the wall clock.
    var lead: Int64 { state.withLock { $0.lead } }

    func now() -> Int64 {
        state.withLock { state in
            let wall = wall()
            // `lead` is added to the wall clock so that time does not jump back. Clear `lead` if the wall clock has
            // caught up with the previous result (`last`). Raise `lead` if time would go back by more than the
            // tolerance.
            if wall >= state.last, state.lead > Self.toleranceMilliseconds { state.lead = 0 }
            if wall + state.lead < state.last - Self.toleranceMilliseconds { state.lead = state.last - wall }
            state.last = wall + state.lead
            return state.last
        }
    }

    /// Creates the clock's row, which shows other processes that a coordinator or worker has run on this database.
    static func markAsUsed(_ table: String, in connection: any SQLConnection) throws {
        try connection.execute("INSERT INTO \(raw: table) (id, time_ms) VALUES (1, 0) ON CONFLICT DO NOTHING")
    }

    static func isMarkedAsUsed(_ table: String, in connection: any SQLConnection) throws -> Bool {
        try !connection.query("SELECT 1 FROM \(raw: table)").isEmpty
    }

    static func query(of table: String) -> SQLQuery { "SELECT time_ms FROM \(raw: table)" }

    /// Advances this clock to the time stored in `table`, if that is later.
    func follow(_ table: String, in connection: any SQLConnection) throws {
        try synchronize(with: connection.query(Self.query(of: table)), of: table, isNeeded: false, in: connection)
    }

    /// Advances this clock to the result of `query(of:)`, if that is later.
    ///
    /// - Parameter isNeeded: whether to also store this clock's time. Pass true while any timer or retry is pending.
    func synchronize(with rows: [SQLRow], of table: String, isNeeded: Bool, in connection: any SQLConnection) throws {
        let stored: Int64 = try rows.first?.decode(at: 0, as: Int64.self) ?? 0
        state.withLock { $0.last = max($0.last, stored) }
        let now = now()
        guard isNeeded, now - stored >= Self.minWriteIntervalMilliseconds else { return }
        try connection.execute(each: [
            "INSERT INTO \(raw: table) (id, time_ms) VALUES (1, \(now)) ON CONFLICT (id) DO UPDATE SET time_ms = \(now)"
        ])
    }
}
