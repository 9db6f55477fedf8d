import ApusApp
import ApusPostgres

extension ShopPart {
    static let stored = allCases.filter { !$0.migrations.isEmpty }

    /// The migrations, after `migrations`, that switch to formats which earlier releases cannot read. A new database gets them
    /// immediately, and an existing one with `--upgrade-data`.
    var formatMigrations: [SQLMigration] {
        self == .order ? [Outbox.batchMigration, SagaCoordinator.compactMigration] : []
    }

    var migrations: [SQLMigration] {
        switch self {
        case .user: UserStore.migrations
        case .auth: AuthStore.migrations
        case .cart: CartStore.migrations
        case .inventory: InventoryStore.migrations
        case .payment: PaymentStore.migrations
        case .order: OrderStore.migrations + SagaCoordinator.migrations
        case .mail, .dashboard, .gateway: []
        }
    }

    private var partitioning: DatabaseSchema.Partitioning? {
        switch self {
        case .cart: CartStore.partitioning
        case .inventory: InventoryStore.partitioning
        case .payment: PaymentStore.partitioning
        case .order: OrderStore.partitioning
        case .user, .auth, .mail, .dashboard, .gateway: nil
        }
    }

    var schema: DatabaseSchema {
        var schema = DatabaseSchema(rawValue, migrations: migrations)
        schema.formatMigrations = formatMigrations
        schema.optionalMigrations = [siteMigrations]
        schema.hasKey = self == .payment || self == .order
        schema.isRequired = true
        schema.partitioning = partitioning
        schema.witnessTable = [.order: "orders", .inventory: "reservations", .payment: "ledger"][self]
        if self == .auth {
            schema.afterDataLoss = AuthStore.endAllSessions
            schema.dependencies = [ShopPart.user.rawValue]
        } else if self == .order {
            schema.sharding = .init(migrations: OrderShards.migrations) {
                try OrderShards.plan($0).map { ($0.count, $0.isComplete) }
            }
            schema.transientColumns = ["orders.fence"]
            schema.afterMove = OrderShards.fence
            schema.optionalMigrations.append([OrderShards.mergeMigration])
        }
        return schema
    }
}

extension DataLayout {
    static let shop: DataLayout = DataLayout(shopSchemas: ShopPart.stored.map(\.schema))

    init(shopSchemas: [DatabaseSchema]) {
        self.init(application: "shop", schemas: shopSchemas)
        terms.dataSetting = "--data"
        terms.databaseSetting = "--database"
        terms.keysSetting = "--keys"
        terms.instanceSetting = "--number"
        terms.controlPlaneSetting = "SHOP_ENDPOINTS"
        terms.deployment = "shop"
        backsUpMessages = false
        // The registry has the trust domain, which cannot be used without its keys.
        backupFiles = ["mesh/authority.key", "mesh/root.key", "mesh/policy.yaml"]
        sqlite.queriesOnCaller = true
        postgres.maxSilence = .seconds(20)
        postgres.parameters = [
            // A process that hangs while it holds the write lock blocks all others.
            "idle_in_transaction_session_timeout": "5s",
            // All statements use an index, and planning them again would take longer than running them.
            "plan_cache_mode": "force_generic_plan",
            // A plan for a small table would keep scanning it. The raised cost of an unavoidable scan would trigger the JIT.
            "enable_seqscan": "off", "jit": "off",
        ]
    }
}
