import ApusStorage
import Foundation

/// The databases of an application, open for maintenance: the main ones in the order of the layout, further shards, and
/// then those of partitions.
struct DatabaseSet: Sendable {
    private static let maxAttempts: Int = 4

    private(set) var all: [StoredDatabase] = []
    /// The schemas without data, such as those of components that have not run yet.
    private(set) var absent: [DatabaseSchema] = []
    /// Nil for data without partitions.
    private(set) var partitions: StoredCatalog?

    /// Opens the databases that are in use, wherever moves have taken them from `location`.
    ///
    /// - Parameter includesRemote: whether to open the partitions that have a location of their own.
    init(_ layout: DataLayout, startingAt location: DataLocation, includesRemote: Bool = true) async throws {
        do {
            try await open(layout, at: location, includesRemote: includesRemote)
        } catch {
            close()
            throw error
        }
    }

    /// Opens or creates a database at `location` for each of `sources`, except in the partitions that go `elsewhere`.
    init(like sources: DatabaseSet, at location: DataLocation, elsewhere: [Int: DataLocation] = [:]) async throws {
        do {
            for source in sources.all {
                all.append(try await source.counterpart(at: elsewhere[source.schema.partition] ?? location))
            }
            for stored in all { try await stored.database.migrate([]) }
        } catch {
            close()
            throw error
        }
    }

    private init() {}

    /// Calls `body` with all databases. After an error it begins again if a partition was added or removed meanwhile.
    static func reading<T>(
        _ layout: DataLayout, startingAt location: DataLocation, _ body: (DatabaseSet) async throws -> T
    ) async throws -> T {
        var attempt = 1
        while true {
            var databases = DatabaseSet()
            defer { databases.close() }
            do {
                try await databases.open(layout, at: location, includesRemote: true)
                return try await body(databases)
            } catch {
                guard attempt < maxAttempts, let known = databases.partitions, let current = try? await known.current(),
                    current.members != known.catalog.members
                else { throw error }
                attempt += 1
            }
        }
    }

    /// Returns a set that also reads `stored` at the same moment. The caller closes that database.
    func adding(_ stored: StoredDatabase?) -> DatabaseSet {
        var set: DatabaseSet = self
        if let stored { set.all.append(stored) }
        return set
    }

    func close() {
        for stored in all { stored.close() }
    }

    /// Returns a line for each component without data, and for each database or schema that belongs to no component.
    func omissions() async throws -> [String] {
        var unknown: Set<String> = []
        var foreign: Set<String> = []
        for stored in all {
            if case .directory(let url) = stored.location {
                unknown.formUnion(try DiskFolder(path: url.path).names().filter { $0.hasSuffix(".db") })
            } else {
                let marked: SQLQuery = "SELECT schemaname FROM pg_tables WHERE tablename = \(stored.mark.table)"
                unknown.formUnion(try await stored.database.read { try $0.strings(marked) })
                foreign.formUnion(try await stored.database.read { try $0.strings(Self.foreignSchemas) })
            }
        }
        unknown.subtract(all.flatMap { [$0.fileName, $0.namespace] } + absent.map { $0.fileName() })
        // The catalog decides which partitions have data.
        if let layout = partitions?.control.layout {
            unknown = unknown.filter { layout.partition(ofDatabase: $0) == nil }
        }
        return absent.map { "\($0.name) is not included: it has no data yet." }
            + unknown.sorted().map { "\($0) is not included: it belongs to no component of this version." }
            + foreign.sorted().map { "The tables in the schema \($0) are not included: it belongs to no component." }
    }

    /// The query for the schemas that have tables, and that no application on Apus has created.
    private static let foreignSchemas: SQLQuery = """
        SELECT nspname FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
        WHERE relkind = 'r' AND nspname !~ '^pg_|^information_schema$|__apus$' AND NOT EXISTS (
            SELECT FROM pg_depend WHERE classid = to_regclass('pg_class') AND objid = pg_class.oid AND deptype = 'e')
        GROUP BY nspname HAVING nspname = 'public' OR NOT bool_or(relname = 'apus_migrations')
        """

    private mutating func open(_ layout: DataLayout, at location: DataLocation, includesRemote: Bool) async throws {
        try layout.validate()
        for schema in layout.schemas {
            if let stored = try await StoredDatabase.existing(schema, of: layout, at: location) {
                all.append(try await stored.followingMoves())
            } else {
                absent.append(schema)
            }
        }
        func incomplete(without schema: DatabaseSchema, isLost: Bool) -> AppError {
            AppError(
                "\(location) does not hold a complete \(layout.terms.deployment): "
                    + "\(layout.name(of: schema, at: location)) has no data; "
                    + (isLost ? layout.restoreAdvice : "check the location, or start \(layout.application) first"))
        }
        let main = all
        if let missing = absent.first(where: { $0.isRequired || main.isEmpty }) {
            try layout.checkExistence(of: location)
            throw incomplete(without: missing, isLost: missing.isRequired)
        }
        for stored in main {
            try await stored.checkShards()
            for number in stride(from: 2, through: try await stored.shards()?.count ?? 1, by: 1) {
                all.append(try await stored.openShard(number))
            }
        }
        guard let found = try await StoredCatalog(beside: main) else { return }
        partitions = found
        all.append(found.control)
        if let missing = absent.first(where: { found.catalog.components.contains($0.name) }) {
            throw incomplete(without: missing, isLost: true)
        }
        for member in found.catalog.members.dropFirst() where includesRemote || member.address == nil {
            all += try await found.open(member)
        }
    }
}
