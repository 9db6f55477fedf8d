import ApusSQL
import ApusStorage
import Foundation

/// The databases of an application, open for maintenance: the main ones in the order of the layout, then further shards.
struct DatabaseSet: Sendable {
    private(set) var all: [StoredDatabase] = []
    /// The schemas without data, such as those of components that have not run yet.
    private(set) var absent: [DatabaseSchema] = []

    /// Opens the databases that are in use, wherever moves have taken them from `location`.
    init(_ layout: DataLayout, startingAt location: DataLocation) async throws {
        try layout.validate()
        do {
            for schema in layout.schemas {
                if let stored = try await StoredDatabase.existing(schema, of: layout, at: location) {
                    all.append(try await stored.followingMoves())
                } else {
                    absent.append(schema)
                }
            }
            if let missing = absent.first(where: { $0.isRequired || all.isEmpty }) {
                let name = if case .server = location { layout.identifier(missing.name) } else { missing.fileName() }
                throw AppError(
                    "\(location) does not hold a complete \(layout.terms.deployment): \(name) has no data; "
                        + (missing.isRequired
                            ? layout.restoreAdvice : "check the location, or start \(layout.application) first"))
            }
            for stored in all {
                try await stored.checkShards()
                for number in stride(from: 2, through: try await stored.shards()?.count ?? 1, by: 1) {
                    all.append(try await stored.openShard(number))
                }
            }
        } catch {
            close()
            throw error
        }
    }

    /// Opens or creates a database at `location` for each of `sources`.
    init(like sources: DatabaseSet, at location: DataLocation) async throws {
        do {
            for source in sources.all { all.append(try await source.counterpart(at: location)) }
            for stored in all { try await stored.database.migrate([]) }
        } catch {
            close()
            throw error
        }
    }

    func close() {
        for stored in all { stored.close() }
    }

    /// Returns a line for each component without data, and for each database that belongs to no component.
    func omissions() async throws -> [String] {
        var unknown: Set<String> = []
        for stored in all {
            if case .directory(let url) = stored.location {
                unknown.formUnion(try DiskFolder(path: url.path).names().filter { $0.hasSuffix(".db") })
            } else {
                let marked: SQLQuery = "SELECT schemaname FROM pg_tables WHERE tablename = \(stored.mark.table)"
                unknown.formUnion(try await stored.database.read { try $0.strings(marked) })
            }
        }
        unknown.subtract(all.flatMap { [$0.fileName, $0.namespace] } + absent.map { $0.fileName() })
        return absent.map { "\($0.name) is not included: it has no data yet." }
            + unknown.sorted().map { "\($0) is not included: it belongs to no component of this version." }
    }

    /// Calls `visit` with a snapshot of each database. All snapshots are of the same moment.
    ///
    /// - Parameter whileLocked: runs at that moment, while no database accepts writes.
    func readSnapshots(
        whileLocked: (() throws -> Void)?, _ visit: (StoredDatabase, any SQLDatabase) async throws -> Void
    ) async throws {
        var locks: [HeldTransaction] = []
        var snapshots: [HeldTransaction] = []
        defer { for transaction in locks + snapshots { transaction.rollBack() } }
        let isOneServer = all.allSatisfy { $0.isOnServer && $0.location == all[0].location }
        // Separate databases have a common moment only while nobody writes to any of them.
        if !isOneServer || whileLocked != nil {
            for stored in all { locks.append(try await .begin(at: stored, writes: true)) }
        }
        for stored in all.prefix(isOneServer ? 1 : all.count) {
            snapshots.append(try await .begin(at: stored, writes: false))
        }
        try whileLocked?()
        for lock in locks { try await lock.commit() }
        for (index, stored) in all.enumerated() {
            let snapshot = snapshots[isOneServer ? 0 : index]
            if isOneServer { try await snapshot.execute("SET LOCAL search_path = \(raw: stored.namespace)") }
            try await visit(stored, snapshot)
        }
    }
}
