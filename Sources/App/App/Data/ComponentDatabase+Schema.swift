import ApusCoordination
import ApusObservability
import ApusPrimitives
import ServiceLifecycle

extension ComponentDatabase {
    /// The migrations as a running process last read them. A newer version may add some at any time.
    struct SchemaState: Sendable {
        var count: Int = 0
        /// The label of the breaking migration that this program lacks.
        var obstacle: String?
        var breakingUpgrades: [String] = []
    }

    /// Whether a newer version has applied a breaking migration.
    var isOutdated: Bool { schemaState.withLock { $0.obstacle != nil } }

    var schemaStatus: HealthStatus {
        schemaState.withLock { $0.obstacle }.map { .down("a newer version has applied the breaking migration \($0)") }
            ?? .up
    }

    /// Returns false if the next shared poll finds no new migration.
    fileprivate func mayHaveMigrated() async -> Bool {
        guard let poll, let current, !isOutdated else { return true }
        let count: Int = schemaState.withLock { $0.count }
        return await poll.mayHold(in: current) { "(SELECT COUNT(*) FROM \(raw: $0).apus_migrations) <> \(count)" }
    }

    /// Reads the migrations again if there are new ones. After an error, the last state remains.
    func refreshSchemaState() async {
        // In an exploration all processes have one version, and each read would be a site for faults.
        guard Simulation.world == nil, let stored = current else { return }
        let known: SchemaState = schemaState.withLock { $0 }
        guard let count: Int = try? await query("SELECT COUNT(*) FROM apus_migrations").first?.decode(at: 0),
            count != known.count || known.obstacle != nil,
            let history = try? await read({ try MigrationHistory(reading: $0) })
        else { return }
        let obstacle: String? = history.obstacle(to: stored.currentMigrations(after: history))?.label
        schemaState.withLock {
            $0 = SchemaState(
                count: history.applied.count, obstacle: obstacle, breakingUpgrades: history.breakingUpgrades)
        }
        guard let obstacle, known.obstacle == nil else { return }
        logger.error(
            "a newer version has applied a breaking migration; this process is not ready, and must be replaced",
            metadata: ["database": "\(name)", "migration": "\(obstacle)"])
    }
}

extension AppRuntime {
    private static let schemaInterval: Duration = .seconds(2)

    var mainDatabases: [(component: String, database: ComponentDatabase)] {
        layout.schemas.compactMap { schema in data.databases(of: schema.name).first.map { (schema.name, $0) } }
    }

    /// Returns the services that notice breaking migrations, and publish them for the healer.
    var schemaWatchers: [any Service] {
        guard Simulation.world == nil else { return [] }
        let published: Locked<[String: [String]]> = Locked([:])
        let interval: Duration = Self.schemaInterval - (layout.poll == nil ? .zero : SharedPoll.interval)
        let watcher = PeriodicWork(name: "publishing the migrations", pause: { interval }, logger: logger) {
            [all = mainDatabases, application = layout.application, store] in
            try await all.map(\.database).mapConcurrently { database in
                guard await database.mayHaveMigrated() else { return }
                try? await Deadline.within(Self.schemaInterval) { await database.refreshSchemaState() }
            }
            for (component, database) in all {
                let labels: [String] = database.schemaState.withLock { $0.breakingUpgrades }
                guard labels != published.withLock({ $0[component] ?? [] }) else { continue }
                let entry = BreakingMigrations(application: application, component: component, labels: labels)
                try await Deadline.within(Self.schemaInterval) { try await entry.publish(in: store) }
                published.withLock { $0[component] = labels }
            }
        }
        return [watcher]
    }
}
