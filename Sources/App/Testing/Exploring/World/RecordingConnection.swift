import Foundation

/// Passes statements on, and remembers what they have read and changed.
final class RecordingConnection: SQLConnection, MigratingConnection {
    struct Statement: Equatable, Sendable {
        let sql: String
        let bindings: [SQLValue]
    }

    /// The table of a statement is named within so many bytes.
    private static let maxPrefix: Int = 400
    private static let maxShownStatements: Int = 8
    private static let maxShownRows: Int = 4
    private static let writes: [String] = ["INSERT", "UPDATE", "DELETE", "REPLACE"]

    private(set) var queries: [Statement] = []
    /// The verb and the table of each kind of statement that has changed a row, such as "INSERT holds".
    private(set) var changes: [String] = []
    /// Descriptions of the statements that have changed no row of the application's tables, such as "reads holds".
    private(set) var reads: [String] = []
    /// The first statements on the application's tables, and the stack at the first change, or else at the first read.
    private(set) var site: CallSite = CallSite()

    let base: any SQLConnection
    private let application: String
    private let task: UInt
    private var hasOwnChange: Bool = false
    /// The result of `runsOfScenario` before the first write to `apus_workflows`.
    private var earlierRuns: [[SQLValue]]?

    /// - Parameter task: as for `RunLog.frames`.
    init(_ base: any SQLConnection, of application: String, awaitedBy task: UInt) {
        self.base = base
        self.application = application
        self.task = task
    }

    var migrationEngine: (any MigrationEngine)? { (base as? any MigratingConnection)?.migrationEngine }

    func query(_ query: SQLQuery) throws -> [SQLRow] {
        let sql: String = query.sql
        try prepare(for: sql)
        let rows: [SQLRow] = try base.query(query)
        queries.append(Statement(sql: sql, bindings: query.bindings))
        note(query, sql: sql, mayHaveChanged: !rows.isEmpty && !sql.hasPrefix("SELECT")) {
            let shown: [String] = rows.prefix(Self.maxShownRows).map {
                "(\($0.values.map(Self.literal).joined(separator: ", ")))"
            }
            return rows.isEmpty ? "no row" : shown.joined(separator: " ") + (rows.count > shown.count ? " …" : "")
        }
        return rows
    }

    func execute(_ query: SQLQuery) throws -> Int {
        let sql: String = query.sql
        try prepare(for: sql)
        let count: Int = try base.execute(query)
        note(query, sql: sql, mayHaveChanged: count > 0) { count == 1 ? "1 row" : "\(count) rows" }
        return count
    }

    /// Returns `changes` without those of leases, and without the worker's if they concern only the runs of `every`.
    ///
    /// Those come with time, and would shift the numbers by which seeds name the commits of other jobs and workflows.
    func changesOfScenario() throws -> [String] {
        let isUnchanged: Bool = try earlierRuns != nil && earlierRuns == runsOfScenario()
        return changes.filter { !$0.hasSuffix(" apus_leases") && !(isUnchanged && $0.contains(" apus_workflow")) }
    }

    private func prepare(for sql: String) throws {
        guard earlierRuns == nil, !sql.hasPrefix("SELECT"), strstr(sql, "apus_workflows") != nil,
            Self.target(of: sql, after: Self.writes)?.table == "apus_workflows"
        else { return }
        earlierRuns = try runsOfScenario()
    }

    private func runsOfScenario() throws -> [[SQLValue]] {
        try base.query("SELECT * FROM apus_workflows WHERE NOT \(RecurringRuns.isOfInterval) ORDER BY id").map(\.values)
    }

    private func note(_ query: SQLQuery, sql: String, mayHaveChanged: Bool, result: () -> String) {
        let change: (verb: String, table: String)? = mayHaveChanged ? Self.target(of: sql, after: Self.writes) : nil
        if let change, !changes.contains("\(change.verb) \(change.table)") {
            changes.append("\(change.verb) \(change.table)")
        }
        // Most statements are polls of the platform, which are not worth parsing.
        guard change != nil || strstr(sql, "apus_") == nil else { return }
        let verbs: [String] = sql.hasPrefix("SELECT") ? ["FROM"] : Self.writes + ["FROM"]
        guard let (verb, table) = change ?? Self.target(of: sql, after: verbs),
            !["apus_", "sqlite_", "pragma_"].contains(where: { table.hasPrefix($0) }),
            !["mark", "residence", "key"].contains(where: { table == "\(application)_\($0)" })
        else { return }
        let read: String = verb == "FROM" ? "reads \(table)" : "changes no row by \(verb) \(table)"
        if change == nil, !reads.contains(read) { reads.append(read) }
        if site.frames.isEmpty || change != nil && !hasOwnChange { site.frames = RunLog.frames(awaitedBy: task) }
        if change != nil { hasOwnChange = true }
        guard site.details.count < Self.maxShownStatements else { return }
        let text: String = query.sql { Self.literal(query.bindings[$0 - 1]) }
        site.details.append("\(text.split(whereSeparator: \.isWhitespace).joined(separator: " ")) → \(result())")
    }

    /// Returns the first of `verbs` in a statement, and the table that follows it.
    private static func target(of sql: String, after verbs: [String]) -> (verb: String, table: String)? {
        var verb: String?
        for bytes in sql.utf8.prefix(maxPrefix).split(whereSeparator: { $0 <= 0x20 || $0 == 0x28 || $0 == 0x22 }) {
            let word: String = String(decoding: bytes, as: UTF8.self)
            let keyword: String = word.uppercased()
            if let found = verb, keyword != "SELECT" {
                if !["INTO", "FROM", "OR", "IGNORE", "REPLACE"].contains(keyword) { return (found, word) }
            } else {
                verb = verbs.contains(keyword) ? keyword : nil
            }
        }
        return nil
    }

    private static func literal(_ value: SQLValue) -> String {
        switch value {
        case .null: "NULL"
        case .integer(let number): "\(number)"
        case .real(let number): "\(number)"
        case .text(let text): "'\(text.prefix(RunLog.maxDetailLength))'"
        case .blob(let bytes): "<\(bytes.count) bytes>"
        }
    }
}
