import ApusMessaging
import ApusSQL
import ApusTransactions

extension ShopPart {
    /// The parts that have a database.
    static let stored = allCases.filter { !$0.ownMigrations.isEmpty }

    var migrations: [SQLMigration] { ownMigrations + [DatabaseMark.migration] }

    /// The migrations, after `migrations`, that switch to formats which earlier releases cannot read. A new database gets them
    /// immediately, and an existing one with `--upgrade-data`.
    var formatMigrations: [SQLMigration] {
        self == .order ? [Outbox.batchMigration, SagaCoordinator.compactMigration] : []
    }

    private var ownMigrations: [SQLMigration] {
        switch self {
        case .user: UserService.migrations
        case .auth: AuthService.migrations
        case .cart: CartService.migrations
        case .inventory: InventoryService.migrations
        case .payment: PaymentService.migrations
        case .order: OrderStore.migrations + SagaCoordinator.migrations
        case .mail, .dashboard, .gateway: []
        }
    }

    var databaseFile: String { databaseFile(ofShard: 1) }
    var hasKey: Bool { self == .payment || self == .order }

    func databaseFile(ofShard shard: Int) -> String { rawValue + (shard == 1 ? ".db" : "-\(shard).db") }

    /// With a prefix, because `user` and `order` are keywords.
    func schema(ofShard shard: Int) -> String { "shop_\(rawValue)" + (shard == 1 ? "" : "_\(shard)") }
}
