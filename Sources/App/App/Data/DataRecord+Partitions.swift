import ApusStorage
import Foundation

extension DataRecord {
    /// Checks the catalog and the partitions in files at a start, and returns whether the data is partitioned.
    ///
    /// A partition on a server is checked by its next owner, so that a process can start while that server is down.
    func checkPartitions(beside databases: [StoredDatabase]) async throws -> Bool {
        guard databases.contains(where: { $0.schema.partitioning != nil }) else { return false }
        guard let stored = try await StoredCatalog(beside: databases, isGivenUp: isGivenUp) else {
            try forgetPartitions(except: [])
            return false
        }
        defer { stored.control.close() }
        try await check(stored.control)
        try forgetPartitions(except: stored.catalog.members.map(\.number))
        for member in stored.catalog.members.dropFirst() {
            do {
                try await check(member, of: stored)
            } catch {
                // A resharding may have removed it meanwhile.
                if try await stored.current().members.contains(member) { throw error }
            }
        }
        return true
    }

    /// Forgets removed partitions, whose numbers may be used again after a restore.
    func forgetPartitions(except numbers: [Int]) throws {
        guard isKept else { return }
        let names: [String] =
            try record.read()?.entries.keys.filter { name in
                layout.partition(ofDatabase: name).map { !numbers.contains($0) } ?? false
            } ?? []
        try record.forget(names)
    }

    private func check(_ member: PartitionCatalog.Member, of stored: StoredCatalog) async throws {
        let location = try member.location(first: stored.control.location)
        let schemas = layout.schemas(ofPartition: member.number)
        // The slots in the control database cannot be given up, because other partitions depend on them.
        for schema in schemas.dropFirst() where isGivenUp(schema.fileName()) {
            try await startAfresh(schema, at: location, in: stored.catalog)
        }
        // `PartitionSet` explains what to do about other components.
        guard isKept, case .directory(let url) = location,
            stored.catalog.components == layout.partitionedSchemas.map(\.name).sorted()
        else { return }
        let directory = DiskFolder(path: url.path)
        try record.check(
            schemas.map { $0.fileName() }.filter { !directory.has($0) }.map {
                .inspected($0, at: directory.file($0), mark: nil)
            })
        let databases = try await stored.open(member)
        defer { for database in databases { database.close() } }
        for database in databases { try await check(database) }
    }

    /// Accepts a database of a further partition as it is, or creates it empty, and consumes the operator's signal.
    private func startAfresh(_ schema: DatabaseSchema, at location: DataLocation, in catalog: PartitionCatalog)
        async throws
    {
        let stored = try await StoredDatabase(schema, of: layout, at: location, for: .maintenance, creates: true)
            .followingMoves()
        defer { stored.close() }
        try await stored.enroll(in: catalog)
        try await adoptIfGivenUp(stored)
        if let hook = schema.afterDataLoss { try await stored.database.transaction(hook) }
        guard isKept else { return consumeSignal(for: stored.fileName) }
        try record.add([.inspected(stored.fileName, mark: try await stored.readMark())])
    }
}
