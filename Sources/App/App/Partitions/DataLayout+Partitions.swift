extension DataLayout {
    /// The name of the database in which a partition keeps its slots, and the first one also the catalog.
    static let controlName: String = "partitions"

    var partitionedSchemas: [DatabaseSchema] { schemas.filter { $0.partitioning != nil } }

    /// It is in the group of the mark, so that a version without partitions rejects the database.
    var fenceMigration: SQLMigration {
        SQLMigration("partition", group: "\(application)-installation") { try $0.execute(PartitionFence.creation) }
    }

    var controlSchema: DatabaseSchema {
        let tables = SQLMigration(
            "1 slots and catalog", group: "apus.partitions",
            statements: [
                "CREATE TABLE apus_partition_slots (slot BIGINT PRIMARY KEY, phase TEXT NOT NULL, peer BIGINT NOT NULL)",
                "CREATE TABLE apus_partition_catalog (catalog TEXT NOT NULL)",
            ])
        var schema = DatabaseSchema(
            Self.controlName,
            migrations: [
                tables, OwnerRoster.migration, PartitionOrigin.migration, ServerRun.migration, Standbys.migration,
            ])
        schema.partitioning = .init(tables: [])
        return schema
    }

    func schemas(ofPartition number: Int) -> [DatabaseSchema] {
        ([controlSchema] + partitionedSchemas).map { $0.inPartition(number) }
    }

    /// Opens the existing databases of a partition in the order of `schemas(ofPartition:)`, wherever moves have taken them.
    func open(
        _ member: PartitionCatalog.Member, of catalog: PartitionCatalog, first: DataLocation,
        for purpose: StoredDatabase.Purpose
    ) async throws -> [StoredDatabase] {
        var opened: [StoredDatabase] = []
        do {
            for schema in schemas(ofPartition: member.number) {
                let stored = try await StoredDatabase(schema, of: self, at: member.location(first: first), for: purpose)
                    .followingMoves()
                opened.append(stored)
                guard let row = try await stored.fenceRow(), row.identity == catalog.identity,
                    row.number == member.number
                else {
                    throw AppError("\(stored) does not have the data of partition \(member.number); \(restoreAdvice)")
                }
            }
            return opened
        } catch {
            for stored in opened { stored.close() }
            throw error
        }
    }
}

extension DatabaseSchema {
    /// The first partition keeps the names, the key and the hooks of the unpartitioned data.
    func inPartition(_ number: Int) -> DatabaseSchema {
        guard number > 1 else { return self }
        var schema = self
        schema.partition = number
        schema.hasKey = false
        schema.sharding = nil
        schema.check = nil
        schema.afterMigration = nil
        return schema
    }
}

extension StoredDatabase {
    var partitionMigrations: [SQLMigration] {
        schema.partitioning.map { [layout.fenceMigration] + PartitionMover.migrations + $0.migrations } ?? []
    }

    /// Returns nil unless the database belongs to a partition.
    func fenceRow() async throws -> PartitionFence.Row? {
        try await database.read { try self.tables($0).contains(PartitionFence.table) ? PartitionFence.read($0) : nil }
    }

    /// Migrates the database and makes it part of its partition. Repeating it is harmless.
    func enroll(in catalog: PartitionCatalog, adding optional: [SQLMigration] = []) async throws {
        try await migrate(adding: partitionMigrations + optional)
        try await database.transaction { [self] connection in
            if let row = try PartitionFence.read(connection) {
                guard row.identity == catalog.identity else { throw occupiedError(advice: "choose another location") }
                return
            }
            try connection.execute(
                "INSERT INTO apus_partition (identity, number, owner_epoch) VALUES (\(catalog.identity), \(schema.partition), 0)"
            )
            if schema.partition != 1 { try StoredGroup.deleteSeeds(in: self, connection) }
        }
    }
}
