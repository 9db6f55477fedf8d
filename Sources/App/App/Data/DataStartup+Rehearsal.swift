import ApusPrimitives

extension DataStartup {
    private struct Step {
        let stored: StoredDatabase
        let pending: [SQLMigration]
        let isNew: Bool
    }

    /// Checks all databases, and tries their migrations in transactions that are rolled back.
    ///
    /// No transaction spans databases. Without this, a failure in one could leave another that the previous version rejects.
    func rehearse(_ databases: [StoredDatabase]) async throws {
        var steps: [Step] = []
        for stored in databases { steps.append(try await plan(stored)) }
        guard let first = steps.firstIndex(where: { !$0.pending.isEmpty }) else { return }
        // A first start has no previous version, but a developer must still be able to correct a migration.
        let isFirstStart: Bool = steps.allSatisfy(\.isNew)
        guard !isFirstStart || Simulation.world == nil else { return }
        try PartitionSet.checkHasAllOrNone(of: layout, among: databases, isPartitioned: settings.isPartitioned)
        for step in steps where !step.isNew { try await checkSettings(against: step.stored) }

        var others: [StoredDatabase] = []
        defer { for stored in others { stored.close() } }
        if !isFirstStart { try await openPartitions(of: databases, into: &others) }
        for stored in others { try await unlessUnavailable { steps.append(try await plan(stored)) } }
        // Trying a concurrent index blocks writes, which is the lesser harm only if a failure would exclude the previous version.
        let buildsIndexes: Bool = steps.contains { !$0.isNew && $0.pending.contains { $0.compatibility == .breaking } }
        for (index, step) in steps.enumerated() {
            let isAtomic: Bool = step.pending.count == 1 || step.pending.allSatisfy { $0.concurrentIndexes.isEmpty }
            // The first commit needs no rehearsal, since its failure changes nothing.
            let mayFailLate: Bool = !step.pending.isEmpty && !isFirstStart && (index != first || !isAtomic)
            guard mayFailLate || step.stored.schema.check != nil else { continue }
            func run() async throws {
                try await explaining(at: step.stored) {
                    if step.pending.isEmpty { return try await step.stored.checkTables() }
                    try await step.stored.rehearseMigration(buildsIndexes: buildsIndexes)
                }
            }
            if index < databases.count { try await run() } else { try await unlessUnavailable(run) }
        }
    }

    private func plan(_ stored: StoredDatabase) async throws -> Step {
        try await explaining(at: stored) {
            let history: MigrationHistory = try await stored.database.read { try stored.migrationHistory($0) }
            let list: [SQLMigration] = try stored.admit(history)
            let pending: [SQLMigration] = try history.pending(among: list)
            for migration in history.edited(among: list) {
                logger.warning(
                    "a migration was edited after it was applied, and does not run again",
                    metadata: ["database": "\(stored)", "migration": "\(migration.label)"])
            }
            return Step(stored: stored, pending: pending, isNew: history.applied.isEmpty)
        }
    }

    private func checkSettings(against stored: StoredDatabase) async throws {
        try await explaining(at: stored) {
            if stored.schema.hasKey {
                _ = try await KeyFile(stored.schema, of: layout, with: settings).key(for: stored, in: record)
            }
            try await stored.checkShards()
            try await stored.schema.beforeMigration?(stored)
        }
    }

    private func openPartitions(of databases: [StoredDatabase], into opened: inout [StoredDatabase])
        async throws
    {
        guard let found = try await StoredCatalog(beside: databases, isGivenUp: record.isGivenUp) else { return }
        opened.append(found.control)
        try PartitionSet.checkComponents(of: found.catalog, against: layout)
        for member in found.catalog.members.dropFirst() {
            do {
                opened += try await layout.open(member, of: found.catalog, first: found.control.location, for: .serving)
            } catch {
                reportUnchecked(error)
            }
        }
    }

    /// A process must be able to start while the server of another partition is down.
    private func unlessUnavailable(_ body: () async throws -> Void) async throws {
        do {
            try await body()
        } catch let error as AppError where (error.cause as? SQLError)?.isAboutStatement == false {
            reportUnchecked(error)
        }
    }

    private func reportUnchecked(_ error: any Error) {
        logger.warning("cannot try the migrations on a partition", metadata: ["error": "\(error)"])
    }

    private func explaining<T>(at stored: StoredDatabase, _ body: () async throws -> T) async throws -> T {
        do { return try await body() } catch { throw explained(error, at: stored) }
    }
}
