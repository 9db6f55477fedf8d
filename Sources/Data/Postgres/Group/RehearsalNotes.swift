import ApusPrimitives
import ApusSQL

/// What the sessions and rehearsals of one database have learned about its statements and tables.
final class RehearsalNotes: Sendable {
    private struct State {
        var shapes: [String: StatementShape] = [:]
        var tables: [String: TableFacts] = [:]
        var columns: [SQLValue: (rows: [SQLRow], readAt: ContinuousClock.Instant)] = [:]
        var avoidedUntil: [String: ContinuousClock.Instant] = [:]
    }

    /// The limit of each dictionary, at which it is emptied.
    private static let maxCount: Int = 1_024
    /// Another process may add a trigger. A count that this changes is caught before the commit in any case.
    private static let tableLifetime: Duration = .seconds(30)

    let slowReads: SlowReads = SlowReads()
    private let state: Locked<State> = Locked(State())

    func shape(of query: SQLQuery) -> StatementShape {
        let text: String = query.sql
        if let known = state.withLock({ $0.shapes[text] }) { return known }
        let shape = StatementShape(of: query)
        state.withLock { Self.put(shape, for: text, into: &$0.shapes) }
        return shape
    }

    /// Keeps statements with this text out of rehearsals for a while, because their results have been of no use.
    func avoid(_ text: String, for duration: Duration) {
        state.withLock { Self.put(.now + duration, for: text, into: &$0.avoidedUntil) }
    }

    func avoids(_ query: SQLQuery) -> Bool {
        state.withLock { state in
            guard !state.avoidedUntil.isEmpty, let index = state.avoidedUntil.index(forKey: query.sql) else {
                return false
            }
            if state.avoidedUntil.values[index] > .now { return true }
            state.avoidedUntil.remove(at: index)
            return false
        }
    }

    func facts(of table: String) -> TableFacts? {
        state.withLock { $0.tables[table] }.flatMap { .now - $0.readAt < Self.tableLifetime ? $0 : nil }
    }

    @discardableResult
    func facts(of table: String, readingOn session: PostgresSession) throws -> TableFacts {
        if let known = facts(of: table) { return known }
        let facts = try TableFacts(of: table, on: session)
        state.withLock { Self.put(facts, for: table, into: &$0.tables) }
        return facts
    }

    /// Returns a recent result of `PostgresSession.columns(of:)`.
    func columns(of table: SQLValue) -> [SQLRow]? {
        state.withLock { $0.columns[table] }.flatMap { .now - $0.readAt < Self.tableLifetime ? $0.rows : nil }
    }

    func keep(columns rows: [SQLRow], of table: SQLValue) {
        state.withLock { Self.put((rows, .now), for: table, into: &$0.columns) }
    }

    func forgetTables() {
        state.withLock { state in
            state.tables = [:]
            state.columns = [:]
        }
    }

    private static func put<Key, Value>(_ value: Value, for key: Key, into dictionary: inout [Key: Value]) {
        if dictionary.count >= maxCount { dictionary = [:] }
        dictionary[key] = value
    }
}
