/// Fills one database from a backup, migrates it to this version, and leaves its tables parked.
///
/// That takes one transaction, unless a migration uses an enum value that another has added. Each further commit parks the
/// tables too, and records the stage at which an interrupted restore continues.
struct DatabaseRestore: Sendable {
    enum Stage: String, Sendable {
        /// The schema of the backup is incomplete, and no rows are copied.
        case copy
        /// The rows are copied, and migrations that the backup lacks remain.
        case upgrade
    }

    let target: StoredDatabase
    let copy: TableCopy
    let key: [UInt8]?
    let placement: PartitionPlacement
    let residence: Residence

    /// Returns the number of rows that it has copied.
    ///
    /// - Parameter report: receives a line for each index, view or other object that was left out.
    func run(report: (String) -> Void) async throws -> Int {
        var rows: Int = 0
        var remaining: Stage?
        repeat {
            var notes: [String] = []
            remaining = try await HeldTransaction.write(to: target) { transaction in
                if try await transaction.transaction(resume) == .copy {
                    guard try await copy.createSchema(of: target, in: transaction) == .done else {
                        return try await transaction.transaction { try park(before: .copy, $0) }
                    }
                    rows = try await copy.fill(target, in: transaction)
                    notes += try await transaction.transaction(copyObjects)
                }
                guard try await transaction.transaction(migrate) == .done else {
                    return try await transaction.transaction { try park(before: .upgrade, $0) }
                }
                notes += try await transaction.transaction { try SchemaObjectCopy.resume(in: target, $0) }
                return try await transaction.transaction(finish)
            }
            notes.forEach(report)
        } while remaining != nil
        return rows
    }

    /// Puts the tables of an earlier transaction in use, and returns the next stage.
    @Sendable private func resume(_ connection: any SQLConnection) throws -> Stage {
        if try target.isVacant(connection) { return .copy }
        guard let found = try target.residence(connection), found.identity == residence.identity,
            let stage = found.remainingRestore
        else { throw target.occupiedError(advice: DataLayout.occupiedAdvice) }
        try target.settle(residence.identity, connection)
        return stage
    }

    /// Returns a line for each object that was left out.
    @Sendable private func copyObjects(_ connection: any SQLConnection) throws -> [String] {
        let result: SchemaObjectCopy.Result = try copy.objects.apply(to: target, connection)
        if try !target.migrationHistory(connection).pending(among: target.currentMigrations(connection)).isEmpty {
            try SchemaObjectCopy.suspend(result.added, in: target, connection)
        }
        return result.notes
    }

    @Sendable private func migrate(_ connection: any SQLConnection) throws -> MigrationProgress {
        try SQLMigration.apply(target.currentMigrations(connection), on: connection)
    }

    /// Returns nil, because no stage remains.
    @Sendable private func finish(_ connection: any SQLConnection) throws -> Stage? {
        try placement.apply(to: target, connection)
        try target.mark.succeed(nil, connection)
        try target.schema.afterDataLoss?(connection)
        if let key { _ = try target.keyDigest(orRecord: KeyFile.digest(key), connection) }
        return try park(before: nil, connection)
    }

    private func park(before stage: Stage?, _ connection: any SQLConnection) throws -> Stage? {
        var parked: Residence = residence
        parked.other = stage?.rawValue ?? ""
        try target.park(as: parked, connection)
        return stage
    }
}

extension Residence {
    /// The stage at which the restore of this database continues; nil if the database is complete.
    var remainingRestore: DatabaseRestore.Stage? { state == .restoring ? DatabaseRestore.Stage(rawValue: other) : nil }
}
