import ApusSQL

/// Stores the commit decisions of two-phase transactions. A decision has one row per participating database, so that
/// each database can be recovered independently.
///
/// A coordinator must register here before it can store decisions. Each registration gets a number, called a "run".
/// Recovery revokes ("evicts") the registration of a coordinator that seems to be dead.
struct TwoPhaseLog: Sendable {
    /// A stored decision to commit one database's part of a transaction. That commit may have happened already.
    struct Decision: Sendable {
        let branch: String
        let database: String
        /// The ID that the database reports for itself. The name `database` may later be given to a different database,
        /// and recovery detects that by comparing this ID.
        let identity: String
    }

    /// A consistent snapshot of the log. `liveRuns` holds the registration numbers of the coordinators that may still
    /// commit. `decided` holds the branches that have a commit decision. A branch is one database's part of a
    /// transaction.
    struct View: Sendable {
        var liveRuns: Set<Int64> = []
        var decided: Set<String> = []
    }

    /// The maximum number of decisions or branches that one recovery pass handles.
    static let batch = 1_000

    // Recovery revokes a coordinator by setting `apus_two_phase_runs.run` to NULL. If that coordinator is inserting a
    // decision, the update must wait for the insert, or recovery could miss the decision. Two constraints below make
    // PostgreSQL wait. REFERENCES makes the insert lock the coordinator's row in `apus_two_phase_runs`. That kind of
    // lock blocks only updates of key columns, so `run` is declared UNIQUE.
    static let migrations = [
        SQLMigration("1 log", group: "apus.two-phase") { connection in
            let statements: [SQLQuery] = [
                "CREATE TABLE apus_two_phase_log (id TEXT NOT NULL PRIMARY KEY, last_run BIGINT NOT NULL)",
                "INSERT INTO apus_two_phase_log VALUES (\(String(UInt64.random(in: 0 ... .max), radix: 36)), 0)",
                "CREATE TABLE apus_two_phase_runs (owner TEXT NOT NULL PRIMARY KEY, run BIGINT UNIQUE)",
                """
                CREATE TABLE apus_two_phase_decisions (
                    branch TEXT NOT NULL PRIMARY KEY, database_name TEXT NOT NULL, database_identity TEXT NOT NULL,
                    owner TEXT NOT NULL REFERENCES apus_two_phase_runs (owner))
                """,
            ]
            for statement in statements { try connection.execute(statement) }
        }
    ]

    let database: any SQLDatabase

    /// Registers the coordinator `owner`. This revokes its earlier registration, so an old process can no longer
    /// commit.
    func beginRun(of owner: String) async throws -> TwoPhaseRun {
        try await database.transaction { connection in
            let row = try connection.queryOne(
                "UPDATE apus_two_phase_log SET last_run = last_run + 1 RETURNING id, last_run")
            guard let row else { throw SQLError(.corrupt, "apus_two_phase_log has lost its row") }
            let run = TwoPhaseRun(logID: try row.decode(at: 0), number: try row.decode(at: 1))
            try connection.execute(
                """
                INSERT INTO apus_two_phase_runs (owner, run) VALUES (\(owner), \(run.number))
                ON CONFLICT (owner) DO UPDATE SET run = excluded.run
                """)
            return run
        }
    }

    func evict(run: Int64) async throws {
        try await database.transaction { connection in
            _ = try connection.execute("UPDATE apus_two_phase_runs SET run = NULL WHERE run = \(run)")
        }
    }

    /// Writes the commit decision, idempotently. It uses a single statement, because `SQLDatabase.execute` can then
    /// combine concurrent calls into one database commit.
    ///
    /// - Parameter branches: at least one.
    /// - Returns: false, with nothing written, if the coordinator's registration (`run`) was revoked or replaced.
    func commit(_ branches: [Decision], in run: TwoPhaseRun) async throws -> Bool {
        let rows: [SQLQuery] = branches.map { "(\($0.branch), \($0.database), \($0.identity))" }
        let values = rows.dropFirst().reduce(rows[0]) { "\($0), \($1)" }
        let written = try await database.execute(
            """
            INSERT INTO apus_two_phase_decisions
            SELECT column1, column2, column3, owner FROM (VALUES \(values)) AS branches, apus_two_phase_runs
            WHERE run = \(run.number) ON CONFLICT (branch) DO UPDATE SET owner = excluded.owner
            """)
        return written > 0
    }

    func view(of branches: [String]) async throws -> View {
        try await database.read { connection in
            let runs = try connection.query("SELECT run FROM apus_two_phase_runs WHERE run IS NOT NULL", as: Int64.self)
            let decided = try connection.query(
                "SELECT branch FROM apus_two_phase_decisions WHERE branch IN (\(list: branches))", as: String.self)
            return View(liveRuns: Set(runs), decided: Set(decided))
        }
    }

    /// Returns a batch of the commit decisions for the database `name`, whose unique ID is `identity`.
    ///
    /// If `name` once referred to a different database, the result also includes decisions for that old database.
    /// Recovery cannot carry those out, and only reports them.
    func decisions(in name: String, identity: String?) async throws -> [Decision] {
        try await database.read { connection in
            let (named, identity): (SQLQuery, String) = (
                "database_name = \(name) AND database_identity", identity ?? ""
            )
            // `others` holds the decisions for an earlier database with the same name. Recovery reports them on every
            // pass and never deletes them. The query has a row limit, so sort it to keep that report stable.
            let others = try Self.decisions(where: "\(named) <> \(identity) ORDER BY branch", in: connection)
            return try Self.decisions(where: "\(named) = \(identity)", in: connection) + others
        }
    }

    func decisions(outside names: [String]) async throws -> [Decision] {
        try await database.read { try Self.decisions(where: "database_name NOT IN (\(list: names))", in: $0) }
    }

    func forget(_ branches: [String]) async throws {
        try await database.execute("DELETE FROM apus_two_phase_decisions WHERE branch IN (\(list: branches))")
    }

    private static func decisions(where condition: SQLQuery, in connection: any SQLConnection) throws -> [Decision] {
        try connection.query(
            """
            SELECT branch, database_name, database_identity FROM apus_two_phase_decisions WHERE \(condition)
            LIMIT \(Self.batch)
            """
        ).map { Decision(branch: try $0.decode(at: 0), database: try $0.decode(at: 1), identity: try $0.decode(at: 2)) }
    }
}
