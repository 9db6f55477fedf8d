import ApusPrimitives
import ApusSQL

/// The connection that is passed to one body. It is invalid after the body ends.
final class PostgresConnection: SQLConnection, SQLMigrationCache, SQLSavepoints, SQLGathering, MigratingConnection {
    /// A body has either a session to itself, or a run in a group.
    private var session: PostgresSession?
    private var run: BodyRun?
    /// Whether this body may have applied a migration, which a rollback would undo.
    private var hasChangedSchema = false
    /// The statements of `executeLater`; nil outside `runShared`.
    private var delayed: [SQLQuery]?
    /// The number of its open savepoints, in which it deals with errors by itself.
    private var depth: Int = 0
    private var timeLimit: Duration = TurnLimits.body
    /// It lasts for the transaction, in which several lists of migrations may run.
    private(set) lazy var migrationEngine: (any MigrationEngine)? = {
        run?.demandExclusiveTurn()
        return session.map { PostgresMigrationEngine($0, self) }
    }()

    /// - Throws: also the error of a statement that `body` has swallowed.
    static func lend<T>(_ session: PostgresSession, to body: (any SQLConnection) throws -> T) throws -> T {
        let connection = PostgresConnection()
        connection.session = session
        defer {
            connection.session = nil
            connection.migrationEngine = nil
        }
        let value = try body(connection)
        if let failure = session.failure { throw failure }
        return value
    }

    static func lend(_ run: BodyRun, to body: SQLBody) throws {
        let connection = PostgresConnection()
        connection.run = run
        defer { connection.run = nil }
        try body(connection)
    }

    /// Runs the common checks, and also rejects statements that would interfere with the pool's use of the session.
    @discardableResult
    static func admit(_ query: SQLQuery) throws(SQLError) -> FirstWord {
        let first = try query.admit()
        switch first.word {
        case "COPY": throw SQLError(.misuse, "use insert(_:into:columns:) for COPY", sql: query.sql)
        case "LISTEN": throw SQLError(.misuse, "use listen(to:_:) for LISTEN", sql: query.sql)
        case "PREPARE", "DEALLOCATE", "DISCARD", "RESET":
            throw SQLError(.misuse, "\(first.word) is not allowed on a pooled connection", sql: query.sql)
        default: return first
        }
    }

    func query(_ query: SQLQuery) throws -> [SQLRow] {
        if query.purpose == .columns || query.purpose == .currentColumns { return try columns(for: query) }
        let first: FirstWord = try Self.admit(query)
        run?.latest = query
        if let rows = run?.rehearse(read: query) { return rows }
        return try withSession(for: query, isRecorded: true) { session, _ in
            let rows: [SQLRow] = try send(query, first, on: session).rows
            guard let run else { return rows }
            run.record.append(.read(query, rows: rows))
            if case .read(let selection?) = session.notes.shape(of: query),
                session.notes.facts(of: selection.filter.table)?.isPlain == true
            {
                run.record.note(selection, of: query, count: rows.count)
            } else {
                // It may have written, so no later count is known.
                run.record.noteUnknownChanges()
            }
            return rows
        }
    }

    func execute(_ query: SQLQuery) throws -> Int {
        let first: FirstWord = try Self.admit(query)
        run?.latest = query
        if let count = run?.rehearse(write: query) { return count }
        return try withSession(for: query, isRecorded: true) { session, group in
            let count: Int =
                try group.flatMap { try queueIfCountIsKnown(query, in: $0) }
                ?? send(query.ignoringRows, first, on: session).changedRows
            run?.record.append(.write(query, count: count))
            if case .change(let change) = session.notes.shape(of: query) {
                run?.record.note(change, of: query, count: count)
            }
            return count
        }
    }

    func query(each queries: [SQLQuery]) throws -> [[SQLRow]] {
        guard !queries.isEmpty else { return [] }
        let changesSchema: Bool = try Self.admit(each: queries)
        return try withSession(for: queries[0]) { session, _ in
            let replies: PostgresSession.Replies = try session.queue(mixed: queries)
            if changesSchema { try schemaChanged(in: session) }
            try session.roundTrip()
            return replies.rowsOfEach
        }
    }

    func execute(each queries: [SQLQuery]) throws {
        guard !queries.isEmpty else { return }
        let queries: [SQLQuery] = queries.map(\.ignoringRows)
        let changesSchema: Bool = try Self.admit(each: queries)
        if !changesSchema, run?.rehearse(blind: queries) == true { return }
        try withSession(for: queries[0], isRecorded: true) { session, group in
            let replies: PostgresSession.Replies = try session.queue(mixed: queries)
            if depth == 0 { group?.expect(.blind(queries), from: replies.map(\.reply)) }
            run?.record.append(.blind(queries))
            if changesSchema { try schemaChanged(in: session) }
            // A read does not wait for its commit, so its statements must be sent now.
            if !session.isWriting { try session.roundTrip() }
        }
    }

    func insert(_ rows: [[SQLValue]], into table: String, columns: [String]) throws {
        let command: SQLQuery = "COPY \(try SQLQuery.target(of: rows, table: table, columns: columns)) FROM STDIN"
        try command.admit()
        try withSession(for: command) { session, _ in if !rows.isEmpty { try session.copy(rows, by: command.sql) } }
    }

    func isApplied(_ migration: SQLMigration, lookUp: () throws -> Bool) throws -> Bool {
        let key: (group: String, name: String) = (migration.group, migration.name)
        if !hasChangedSchema, run?.appliedMigrations.contains(where: { $0 == key }) == true { return true }
        let known: Bool? = try withSession { session, _ in
            if session.appliedMigrations.contains(where: { $0 == key }) { return true }
            return session.isInTransaction && session.missingMigration == migration.label ? false : nil
        }
        if let known { return known }
        let isFound: Bool = try lookUp()
        try withSession { session, _ in
            if !hasChangedSchema, isFound { session.appliedMigrations.append(key) }
            if !hasChangedSchema, !isFound { session.missingMigration = migration.label }
        }
        return isFound
    }

    func inSavepoint(_ body: () throws -> Void) throws -> (any Error)? {
        let savepoint: PostgresSession.Savepoint = try withSession { session, _ in
            try session.settleQueued()
            return try session.queueNewSavepoint()
        }
        let gatheredCount: Int = run?.gathered.count ?? 0
        var thrown: (any Error)?
        depth += 1
        do { try body() } catch { thrown = error }
        depth -= 1
        let reason: (any Error)? = try withSession { session, _ in try session.end(savepoint, after: thrown) }
        if reason != nil { run?.gathered.removeSubrange(gatheredCount...) }
        return reason
    }

    func runShared(_ bodies: () throws -> Void) throws {
        let previous: Bool = try withSession { session, _ in exchange(&session.rejectsState, with: true) }
        delayed = []
        let result = Result(catching: bodies)
        let queries: [SQLQuery] = delayed.take() ?? []
        let failure: SQLError? = try withSession { session, _ in
            session.rejectsState = previous
            return session.failure
        }
        // A body may swallow this error, or replace it with its own.
        if failure?.code != .needsOwnTransaction { try result.get() }
        if let failure { throw failure }
        try execute(each: queries)
    }

    func executeLater(_ query: SQLQuery) throws {
        if delayed != nil {
            delayed?.append(query)
        } else if depth == 0, run?.later != nil {
            run?.later?.append(query)
        } else {
            try execute(each: [query])
        }
    }

    func executeInCommitOrder(_ queries: @escaping @Sendable () -> [SQLQuery]) throws {
        guard run?.isBesideTurn == true || session?.isBesideTurn == true else { return try execute(each: queries()) }
        try withSession { session, _ in session.writesInTurn.append(queries) }
    }

    func gather(_ item: SQLGathered) throws {
        guard let run, !run.isBesideTurn else { return try executeInCommitOrder { item.statements([item.value]) } }
        run.gathered.append(item)
    }

    func waitForEarlierBodies() throws { try withSession { _, _ in } }

    func runEach(_ bodies: [SQLBody]) throws -> [(any Error)?] {
        // The bodies must not begin before the results of the earlier ones have been compared.
        try withSession { session, _ in try session.settleQueued() }
        let members: [GroupMember] = bodies.map { GroupMember(.body(SQLBodyContext.binding($0))) }
        defer { for member in members { member.run?.revoke() } }
        let gathered: [SQLGathered] = try withSession { session, _ in
            let group = BodyGroup(of: members, on: session, isInner: true)
            try group.run(commitsNext: false)
            return group.gathered
        }
        for item in gathered { try gather(item) }
        var later: [SQLQuery] = []
        let errors: [(any Error)?] = members.map { member in
            switch member.outcome {
            case .done(let error):
                if error == nil { later += member.run?.later ?? [] }
                return error
            case .stateful: return SQLError(.needsOwnTransaction, "the statement changes the session")
            default: return SQLError.tooSlowToShare
            }
        }
        if delayed == nil { try execute(each: later) } else { delayed? += later }
        return errors
    }

    func runAll(_ bodies: [SQLBody]) throws {
        guard delayed != nil else { return try bodies.forEach { try $0(self) } }
        guard let error = try runEach(bodies).lazy.compactMap({ $0 }).first else { return }
        guard let own = error as? SQLError, own.code == .needsOwnTransaction else { throw error }
        throw try withSession { session, _ in session.fail(own) }
    }

    /// A cached list needs no session, so that the write that follows can still be rehearsed.
    private func columns(for query: SQLQuery) throws -> [SQLRow] {
        try query.validate()
        let table: SQLValue = query.bindings[0]
        if query.purpose == .columns, !hasChangedSchema, let known = (run?.notes ?? session?.notes)?.columns(of: table)
        {
            return known
        }
        return try withSession(for: query) { session, _ in
            let rows: [SQLRow] = try session.columns(of: table)
            if !hasChangedSchema, !rows.isEmpty { session.notes.keep(columns: rows, of: table) }
            return rows
        }
    }

    /// Returns whether any of them changes the schema.
    private static func admit(each queries: [SQLQuery]) throws(SQLError) -> Bool {
        var changesSchema: Bool = false
        for index in queries.indices {
            if index > 0, queries[index].hasText(of: queries[index - 1]) {
                try queries[index].validate()
            } else if try admit(queries[index]).isSchemaChange {
                changesSchema = true
            }
        }
        return changesSchema
    }

    /// - Parameters:
    ///   - query: the statement that `operation` sends, which is rejected if an earlier one has failed.
    ///   - isRecorded: whether `operation` adds what it does to the run's record.
    private func withSession<Value>(
        for query: SQLQuery? = nil, isRecorded: Bool = false,
        _ operation: (PostgresSession, BodyGroup?) throws -> Value
    ) throws -> Value {
        func perform(on session: PostgresSession, in group: BodyGroup?) throws -> Value {
            if !isRecorded {
                run?.record.abandon()
                timeLimit = TurnLimits.batch
            }
            try group?.checkTime(against: timeLimit)
            if session.failure != nil { try query?.admit(afterFailure: true) }
            return try operation(session, group)
        }
        if let run { return try run.withSession { try perform(on: $0.session, in: $0) } }
        guard let session else { throw SQLError.usedTooLate }
        return try perform(on: session, in: nil)
    }

    /// Notes what a write changes, and queues it if its count is known unless it fails. Returns nil if the body must wait for it.
    private func queueIfCountIsKnown(_ query: SQLQuery, in group: BodyGroup) throws -> Int? {
        let session: PostgresSession = group.session
        let shape: StatementShape = session.notes.shape(of: query)
        guard let run, !run.isEager, depth == 0, let table = shape.table,
            let known = run.record.count(of: query, shape, in: try session.notes.facts(of: table, readingOn: session))
        else {
            run?.record.noteUnknownChanges()
            return nil
        }
        guard case .fixed(let count) = known, group.mayDefer, !session.notes.avoids(query) else { return nil }
        group.expect(.write(query, count: count), from: [try session.queue(query.ignoringRows)])
        return count
    }

    private func send(_ query: SQLQuery, _ first: FirstWord, on session: PostgresSession) throws -> PostgresReply {
        let reply = try session.run(query)
        if first.isSchemaChange { try schemaChanged(in: session) }
        return reply
    }

    private func schemaChanged(in session: PostgresSession) throws {
        // The server does not track the reads of its catalogs.
        if session.isBesideTurn {
            throw session.fail(SQLError(.needsOwnTransaction, "the schema cannot change beside the turn"))
        }
        hasChangedSchema = true
        run?.record.abandon()
        (session.appliedMigrations, session.missingMigration) = ([], nil)
        session.notes.forgetTables()
        try session.forgetStatements()
    }
}
