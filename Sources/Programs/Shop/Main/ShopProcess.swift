import ApusApp
import ApusPostgres

/// The settings of the shop's databases, and the services that all components of a process share.
struct ShopProcess: AppExtension {
    /// Rows in one of these prove that an empty database of another component has lost its data.
    private static let witnessTables: [ShopPart: String] = [
        .inventory: "reservations", .payment: "ledger", .order: "orders",
    ]

    func configure(_ layout: inout DataLayout) {
        layout.terms.deployment = "shop"
        // The registry has the trust domain, which cannot be used without its keys.
        layout.backupFiles = ["mesh/authority.key", "mesh/root.key", "mesh/policy.yaml"]
        layout.backupFiles.append(ReleasedMails.queue)
        for index in layout.schemas.indices { Self.complete(&layout.schemas[index]) }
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
        // The events of an order come from one partition, so they stay in order while that has one owner.
        plan.runtime.prefersLocalEventLog = true
        // Every change needs a token, a password or a form's own token, and OAuth clients may post to the login form.
        plan.port.allowedHosts = ["*"]
        plan.port.allowedOrigins = ["*"]
    }

    func attach(to process: inout ProcessContext) async throws {
        let app: AppContext = process.app
        try await ReleasedMails.adopt(in: process)
        try await app.dependency(ShopSettings.dependency).site?.attach(to: &process)
        process.services += try app.dependency(ShopCaches.dependency).services
    }

    private static func complete(_ schema: inout DatabaseSchema) {
        // Stored data may lack the database of mail, but none of the others.
        guard let part = ShopPart(rawValue: schema.name), part != .mail else { return }
        schema.isRequired = true
        // A session must not outlive the loss of its account.
        if part == .auth { schema.dependencies = [Users.name] }
        schema.witnessTable = witnessTables[part]
        if part == .order { ReleasedOrders.upgrade(&schema) }
    }
}

extension DataLayout {
    static let shop: DataLayout = Shop.dataLayout
}
