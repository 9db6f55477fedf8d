import ApusPostgres

/// The record of the components that have data, for processes that have no data directory to keep it in.
///
/// The operator gives data up with a token. It contains the object ID of a schema, so it excuses no later loss or rename.
struct SchemaRecord {
    /// A schema with a `DatabaseMark`, of any application.
    private struct Found: Decodable {
        /// The application's part of the name, with the underscore.
        let prefix: String
        let component: String
        let id: Int

        var name: String { prefix + component }
    }

    static let setting: String = "APUS_START_EMPTY"
    /// With the object ID of the engines' schema, this is both the comment on each component's mark and the token for its loss.
    private static let enginesNote: String = "apus_engines_"
    private static let migration: SQLMigration = SQLMigration(
        "1 schemas", group: "apus_schemas",
        statements: ["CREATE TABLE apus_schemas (name TEXT PRIMARY KEY, id BIGINT NOT NULL)"])

    let database: PostgresDatabase
    private let layout: DataLayout
    /// The object ID of each recorded schema, by its name.
    private(set) var recorded: [String: Int] = [:]

    /// Connects, and creates nothing. The caller closes `database`.
    init(_ layout: DataLayout, settings: DataSettings) async throws {
        self.layout = layout
        database = try await PostgresEngines.connect(layout, settings)
    }

    /// Checks that none of `schemas` would start empty by mistake, and returns the file names of those that were given up.
    mutating func check(_ schemas: [DatabaseSchema], tokens: [String]) async throws -> Set<String> {
        // A schema is recorded after its creation, so another replica's start cannot look like a loss in this order.
        let table: SQLQuery = "SELECT 1 WHERE to_regclass(\(layout.enginesSchema + ".apus_schemas")) IS NOT NULL"
        for row in try await database.query(table).isEmpty ? [] : database.query("SELECT name, id FROM apus_schemas") {
            recorded[try row.decode("name")] = try row.decode("id", as: Int.self)
        }
        let used: [String] = recorded.isEmpty ? try await checkEngines(tokens: tokens) : []
        let all: [Found] = try await find()
        let own: [Found] = all.filter { $0.prefix == layout.identifier("") }
        var problems: [(schema: DatabaseSchema, token: String, text: String)] = []
        for schema in schemas where !own.contains(where: { $0.name == layout.identifier(schema.name) }) {
            guard let (id, text) = objection(toNew: schema, own: own, all: all) else { continue }
            problems.append((schema, "\(schema.name)-\(id)", text))
        }
        guard let first = problems.first(where: { !tokens.contains($0.token) }) else {
            return Set(problems.map { $0.schema.fileName() })
        }
        throw AppError(
            "\(first.text); or, to start \(problems.map(\.schema.name).joined(separator: ", ")) empty, set "
                + "\(Self.setting)=\((used + problems.map(\.token)).joined(separator: ",")) for one start")
    }

    /// Returns whether the application has never had data, events or settings in this database.
    func isVacant() async throws -> Bool {
        guard try await database.query("SELECT 1 FROM pg_tables WHERE schemaname = \(layout.enginesSchema)").isEmpty
        else { return false }
        return try await !find().contains { $0.prefix == layout.identifier("") }
    }

    func databaseID() async throws -> Int {
        let id: SQLQuery = "SELECT oid::bigint FROM pg_database WHERE datname = current_database()"
        return try await database.query(id, as: Int.self)[0]
    }

    func update() async throws {
        let new: [Found] = try await find().filter { $0.prefix == layout.identifier("") && recorded[$0.name] != $0.id }
        guard !new.isEmpty else { return }
        do {
            try await database.migrate([Self.migration])
        } catch let error as SQLError where error.code == .permissionDenied {
            throw SQLError(error.code, "the user needs CREATE on the database, or must own \(layout.enginesSchema)")
        }
        try await database.migrationTransaction { connection in
            try connection.execute(each: new) {
                "INSERT INTO apus_schemas VALUES (\($0.name), \($0.id)) ON CONFLICT (name) DO UPDATE SET id = excluded.id"
            }
        }
        let schemaID: SQLQuery = "SELECT oid::bigint FROM pg_namespace WHERE nspname = current_schema()"
        let id: Int = try await database.query(schemaID, as: Int.self)[0]
        for found in new {
            let table: SQLQuery = "\(quoted: found.name).\(quoted: layout.identifier("mark"))"
            // The table may belong to another user, or a move may have renamed it. One comment is enough.
            _ = try? await database.execute("COMMENT ON TABLE \(table) IS '\(raw: Self.enginesNote + String(id))'")
        }
    }

    /// Throws if the comment on a component's mark shows that the schema of the store and the broker has existed, and it is gone.
    ///
    /// - Returns: the token that has excused that, if any.
    private func checkEngines(tokens: [String]) async throws -> [String] {
        let notes: [SQLRow] = try await database.query(
            """
            SELECT description FROM pg_class JOIN pg_description ON objoid = pg_class.oid AND classoid = pg_class.tableoid
            WHERE relname = \(layout.identifier("mark")) AND starts_with(description, \(Self.enginesNote))
                AND NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = \(layout.enginesSchema))
            ORDER BY 1
            """)
        guard let token: String = try notes.last?.decode(at: 0) else { return [] }
        if tokens.contains(token) { return [token] }
        throw AppError(
            "the schema \(layout.enginesSchema), with the events and settings, is missing: \(layout.restoreAdvice); "
                + "or, to start without them, set \(Self.setting)=\(token) for one start")
    }

    private func objection(toNew schema: DatabaseSchema, own: [Found], all: [Found]) -> (id: Int, text: String)? {
        let name: String = layout.identifier(schema.name)
        if let id = recorded[name] { return (id, "the schema \(name) is missing or empty: \(layout.restoreAdvice)") }
        let names: Set<String> = Set(layout.schemas.map { layout.identifier($0.name) })
        if let orphan = own.last(where: { !names.contains($0.name) }) {
            let text: String = "\(schema.name) has no data, and the data of \(orphan.component) has no component"
            return (orphan.id, "\(text); if it was renamed, set its `name` to \"\(orphan.component)\"")
        }
        // Another application may have a few of these components, but a renamed one has at most gained or lost a few.
        for other in own.isEmpty ? all : [] {
            let theirs: [String] = all.filter { $0.prefix == other.prefix }.map { layout.identifier($0.component) }
            let shared: Int = names.intersection(theirs).count
            guard shared == min(theirs.count, names.count), 2 * shared > names.union(theirs).count else { continue }
            let old: Substring = other.prefix.dropLast()
            let text: String = "\(layout.application) has no data, and the application \(old) has its components"
            return (other.id, "\(text); if it was renamed, set its `name` to \"\(old)\"")
        }
        return nil
    }

    /// Returns the components' main schemas, including those that a move has left, without those of partitions and shards.
    private func find() async throws -> [Found] {
        try await database.query(
            """
            SELECT prefix, component, n.oid::bigint AS id FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace,
                substring(relname::text, '^(?:parked_)?(.+_)mark$') AS prefix,
                substr(nspname::text, length(prefix) + 1) AS component
            WHERE relkind = 'r' AND nspname = prefix || component AND component !~ '^partitions$|_p?[0-9]+$' ORDER BY 3
            """, as: Found.self)
    }
}
