import Foundation

/// Gives a migrated database the indexes, triggers, views and constraints of its source that no migration has created.
///
/// They are found by comparing the two schemas. One that the target rejects is an error if it is essential, and is
/// otherwise reported.
struct SchemaObjectCopy: Codable, Sendable {
    struct Result: Sendable {
        /// The objects that the target has got in addition to those of its migrations.
        var added: [SchemaObject] = []
        /// A line for the operator about each object that was left out.
        var notes: [String] = []
    }

    private typealias Failure = (object: SchemaObject, reason: String)

    /// The table in which a restore keeps the added objects while it applies later migrations.
    private static let suspensionTable: String = "apus_suspended_objects"
    /// PostgreSQL truncates longer names.
    private static let maxNameBytes: Int = 63

    private var objects: [SchemaObject]
    private let isOnServer: Bool
    private let namespace: String
    /// The labels of the objects that the recorded migrations create. They may do so on this engine only.
    private var migrated: [String] = []

    init(of source: StoredDatabase, _ connection: any SQLConnection) throws {
        self.init(try SchemaObject.all(in: source, connection), of: source)
        let created: Set<String> = try source.migrationHistory(connection).createdObjects
        migrated = objects.filter { created.contains($0.name.prefix { $0 != "(" }.lowercased()) }.map(\.label)
    }

    /// Reads the file that describes the PostgreSQL schema of a database in a backup. Returns nil if there is none.
    init?(savedBeside stored: StoredDatabase, in backup: URL) throws {
        let file: URL = Self.file(of: stored, in: backup)
        guard FileManager.default.fileExists(atPath: file.path) else { return nil }
        self = try JSONDecoder().decode(Self.self, from: Data(contentsOf: file))
    }

    private init(_ objects: [SchemaObject], of stored: StoredDatabase) {
        self.objects = objects
        isOnServer = stored.isOnServer
        namespace = stored.namespace
    }

    func save(beside stored: StoredDatabase, in backup: URL) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys]
        try DirectoryMirror.write(encoder.encode(self), to: Self.file(of: stored, in: backup))
    }

    /// Leaves out the objects of tables that the target is not meant to have.
    mutating func removeObjects(of tables: Set<String>) { objects.removeAll { tables.contains($0.table) } }

    /// Creates the objects that `target` lacks, and replaces those that it defines differently on the same engine.
    ///
    /// - Throws: `AppError` if it rejects an essential one. The transaction is still usable then.
    func apply(to target: StoredDatabase, _ connection: any SQLConnection) throws -> Result {
        let before: Set<[String]> = Set(try SchemaObject.all(in: target, connection).map(\.identity))
        if isOnServer, !target.isOnServer { try checkConstraints(existIn: target, connection) }
        let failures: [Failure] = try create(in: target, replaces: true, connection)
        if let (object, reason) = failures.first(where: { $0.object.isEssential }) {
            throw rejection(of: object.label, by: target, reason: reason)
        }
        return Result(
            added: try SchemaObject.all(in: target, connection).filter { !before.contains($0.identity) },
            notes: failures.map { Self.note($0, at: target) })
    }

    /// Drops added objects, so that later migrations find the schema that they were written for.
    static func suspend(_ added: [SchemaObject], in target: StoredDatabase, _ connection: any SQLConnection) throws {
        guard !added.isEmpty else { return }
        let json: String = String(decoding: try JSONEncoder().encode(added), as: UTF8.self)
        try connection.execute("CREATE TABLE \(raw: suspensionTable) (objects TEXT NOT NULL)")
        try connection.execute("INSERT INTO \(raw: suspensionTable) VALUES (\(json))")
        // One on which an object of the migrations depends has to stay.
        for object in added.reversed() { _ = try attempt([native(object.removal, at: target)], connection) }
    }

    /// Creates the suspended objects again, unless a migration has done so, and returns a line for each that no longer fits.
    static func resume(in target: StoredDatabase, _ connection: any SQLConnection) throws -> [String] {
        guard try target.tables(connection).contains(suspensionTable) else { return [] }
        let json: String = try connection.strings("SELECT objects FROM \(raw: suspensionTable)").joined()
        // PostgreSQL cannot alter a table while the checks of its rows are pending.
        if target.isOnServer { try connection.execute("SET CONSTRAINTS ALL IMMEDIATE") }
        try connection.execute("DROP TABLE \(raw: suspensionTable)")
        let copy = SchemaObjectCopy(try JSONDecoder().decode([SchemaObject].self, from: Data(json.utf8)), of: target)
        return try copy.create(in: target, replaces: false, connection).map { note($0, at: target) }
    }

    /// Repeats its attempts while any succeeds, because objects can depend on later ones, and vanish with a replaced one.
    private func create(in target: StoredDatabase, replaces: Bool, _ connection: any SQLConnection) throws -> [Failure]
    {
        let isSameEngine: Bool = isOnServer == target.isOnServer
        var present: [SchemaObject] = try SchemaObject.all(in: target, connection)
        let wanted: [SchemaObject] = objects.filter { isSameEngine || $0.kind != .constraint }
            .filter { isSameEngine || !migrated.contains($0.label) }.map { translated($0, for: target, with: present) }
        var created: Set<[String]> = []
        while true {
            let count: Int = created.count
            var failures: [Failure] = []
            for object in wanted {
                let other: SchemaObject? = counterpart(of: object, among: present, isSameEngine: isSameEngine)
                if let other {
                    guard replaces, isSameEngine, !created.contains(object.identity), !Self.isSame(object, other)
                    else { continue }
                }
                guard !object.creation.isEmpty else {
                    failures.append((object, "no migration creates it"))
                    continue
                }
                if let reason = try Self.attempt(statements(for: object, replacing: other, at: target), connection) {
                    failures.append((object, reason))
                } else {
                    created.insert(object.identity)
                }
            }
            if created.count == count { return failures }
            present = try SchemaObject.all(in: target, connection)
        }
    }

    private func counterpart(of object: SchemaObject, among present: [SchemaObject], isSameEngine: Bool)
        -> SchemaObject?
    {
        guard isSameEngine else {
            func folded(_ object: SchemaObject) -> [UInt8] {
                Array(object.name.lowercased().utf8.prefix(Self.maxNameBytes))
            }
            return present.first { $0.kind == object.kind && folded($0) == folded(object) }
        }
        if let body = object.constraintBody,
            let equal = present.first(where: { $0.table == object.table && $0.constraintBody == body })
        {
            return equal
        }
        return present.first { $0.identity == object.identity }
    }

    private static func isSame(_ one: SchemaObject, _ other: SchemaObject) -> Bool {
        if one.kind == .constraint { return one.constraintBody == other.constraintBody }
        // SQLite quotes the name of a table that it has renamed, as every move does.
        return one.creation.joined().utf8.filter { $0 != UInt8(ascii: "\"") }
            == other.creation.joined().utf8.filter { $0 != UInt8(ascii: "\"") }
    }

    /// Rewrites PostgreSQL's statements for the schema of another partition, or for SQLite.
    ///
    /// A table or a text may have the name of the schema. So a definition that the target already has is left as it is.
    private func translated(_ object: SchemaObject, for target: StoredDatabase, with present: [SchemaObject])
        -> SchemaObject
    {
        guard isOnServer, !target.isOnServer || target.namespace != namespace else { return object }
        if target.isOnServer, let own = present.first(where: { $0.identity == object.identity }),
            own.creation.map({ $0.replacing(target.namespace, with: namespace) }) == object.creation
        {
            return own
        }
        var object: SchemaObject = object
        object.creation = object.creation.map { statement in
            guard !target.isOnServer else {
                // A schema qualifies a name, or is quoted, as in a function's `search_path`.
                return statement.replacing(/(\w+)(\.\w*|['"])/) { match -> String in
                    match.1 == namespace ? "\(target.namespace)\(match.2)" : String(match.0)
                }
            }
            return statement.replacing(" \(namespace).", with: " ").replacing(" USING btree (", with: " (")
                .replacing(/^CREATE OR REPLACE VIEW/, with: "CREATE VIEW")
        }
        return object
    }

    private func statements(for object: SchemaObject, replacing other: SchemaObject?, at target: StoredDatabase)
        -> [SQLQuery]
    {
        let replacesInPlace: Bool = target.isOnServer && [.view, .function].contains(object.kind)
        let removal: [String] = replacesInPlace ? [] : other.map { [$0.removal] } ?? []
        let changes: [SQLQuery] = (removal + object.creation).map {
            isOnServer ? Self.native($0, at: target) : "\(verbatim: $0)"
        }
        // SQLite resolves the names in a view only when it is used.
        return changes
            + (object.kind == .view && !target.isOnServer ? ["SELECT 1 FROM \(quoted: object.name) LIMIT 0"] : [])
    }

    /// Hides a statement from the translation of portable SQL, which would change the meaning of `lower`, for example.
    private static func native(_ statement: String, at target: StoredDatabase) -> SQLQuery {
        guard target.isOnServer else { return "\(verbatim: statement)" }
        return "DO \(SQLQuery.literal("BEGIN EXECUTE \(SQLQuery.literal(statement).sql); END"))"
    }

    /// Runs all statements or none, and returns the reason in the latter case.
    private static func attempt(_ statements: [SQLQuery], _ connection: any SQLConnection) throws -> String? {
        func run() throws { for statement in statements { _ = try connection.query(statement) } }
        guard let savepoints = connection as? any SQLSavepoints else {
            try run()
            return nil
        }
        guard let error = try savepoints.inSavepoint(run) else { return nil }
        guard let failure = error as? SQLError, failure.isAboutStatement || failure.code == .permissionDenied else {
            throw error
        }
        return failure.message
    }

    /// SQLite cannot add a constraint to a table, and does not name them, so their numbers are compared.
    private func checkConstraints(existIn target: StoredDatabase, _ connection: any SQLConnection) throws {
        for row in try connection.query("SELECT lower(name), lower(sql) FROM sqlite_master WHERE type = 'table'") {
            let table: String = try row.decode(at: 0)
            let words: [Substring] = try row.decode(at: 1, as: String.self).matches(of: /\w+/).map(\.0)
            let constraints: [SchemaObject] = objects.filter { object in
                object.kind == .constraint && object.table.lowercased() == table
                    && (!migrated.contains(object.label) || words.contains(object.name.lowercased()[...]))
            }
            for (start, word) in [
                ("PRIMARY", "primary"), ("UNIQUE", "unique"), ("FOREIGN", "references"), ("CHECK", "check"),
                ("EXCLUDE", "exclude"),
            ] {
                let found: [SchemaObject] = constraints.filter { $0.constraintBody?.hasPrefix(start) == true }
                guard found.count > words.count(where: { $0 == word }) else { continue }
                let names: String = found.map(\.name).joined(separator: " or ")
                throw rejection(of: "constraint \(names)", by: target, reason: "it cannot be added to a table")
            }
        }
    }

    private func rejection(of label: String, by target: StoredDatabase, reason: String) -> AppError {
        AppError(
            "cannot copy the \(label) of \(target.schema.name), which no migration creates, to "
                + "\(target.isOnServer ? "PostgreSQL" : "SQLite"): \(reason); "
                + (isOnServer == target.isOnServer ? "create what it needs there" : "keep the engine")
                + ", or drop it at the source")
    }

    private static func note(_ failure: Failure, at target: StoredDatabase) -> String {
        let definition: String = failure.object.creation.joined(separator: "; ").split(whereSeparator: \.isWhitespace)
            .joined(separator: " ")
        return "The \(failure.object.label) of \(target.schema.storedName) is not included: \(failure.reason)."
            + (definition.isEmpty ? "" : " Its definition is: \(definition)")
    }

    private static func file(of stored: StoredDatabase, in backup: URL) -> URL {
        backup.appending(path: "\(stored.fileName.dropLast(".db".count)).objects.json")
    }
}
