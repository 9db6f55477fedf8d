import ApusApp
import ApusPostgres
import ApusSecurity

/// The settings of the shop's databases, and the services that all components of a process share.
struct ShopProcess: AppExtension {
    func configure(_ layout: inout DataLayout) {
        layout.terms.deployment = "shop"
        // The registry has the trust domain, which cannot be used without its keys.
        layout.backupFiles = ["mesh/authority.key", "mesh/root.key", "mesh/policy.yaml"]
        layout.backupFiles.append(ReleasedMails.queue)
        layout.sqlite.queriesOnCaller = true
        layout.postgres.connections = nil
        layout.postgres.maxSilence = .seconds(20)
        layout.postgres.parameters = [
            // A process that hangs while it holds the write lock blocks all others.
            "idle_in_transaction_session_timeout": "5s",
            // All statements use an index, and planning them again would take longer than running them.
            "plan_cache_mode": "force_generic_plan",
            // A plan for a small table would keep scanning it. The raised cost of an unavoidable scan would trigger the JIT.
            "enable_seqscan": "off", "jit": "off",
            // A bitmap scan costs more for a few rows, and never marks dead index entries, of which each cart leaves one.
            "enable_bitmapscan": "off",
        ]
    }

    func configure(_ plan: inout RunPlan) {
        // The shop queues requests in a `WaitingRoom`, so the hosts keep their standard limits.
        let standard = HostSettings()
        plan.runtime.host.maxWaitingRequests = standard.maxWaitingRequests
        plan.runtime.host.maxConcurrentRequests = standard.maxConcurrentRequests
        plan.runtime.host.maxConnections = standard.maxConnections
        // The events of an order come from one partition, so they stay in order while that has one owner.
        plan.runtime.prefersLocalEventLog = true
    }

    func attach(to process: inout ProcessContext) async throws {
        let app: AppContext = process.app
        try await ReleasedMails.adopt(in: process)
        try await app.dependency(ShopSettings.dependency).site?.attach(to: &process)
        process.services += try app.dependency(ShopCaches.dependency).services
        guard process.data.isPartitioned else { return }
        let standby: StandbyVerifier = try app.dependency(StandbyVerifier.dependency)
        process.services += standby.verifier.services
        process.services.append(standby.keys.service(issuer: Auth.name, directory: app.directory, logger: app.logger))
    }
}

extension DataLayout {
    static let shop: DataLayout = Shop.dataLayout
}

extension ComponentStorage {
    /// Returns a database with the shop's own tables instead of the standard ones of a component.
    static func shop(_ complete: @escaping @Sendable (inout DatabaseSchema) -> Void) -> ComponentStorage {
        .adopted { schema in
            schema.isRequired = true
            schema.optionalMigrations = [
                ShopPart(rawValue: schema.name)?.siteMigrations ?? [], [SiteMark.tlsMigration],
            ]
            complete(&schema)
        }
    }
}
