import ApusApp
import ApusCRDT
import ApusConsistency
import ApusHTTP
import ApusPrimitives
import ApusSecurity
import ServiceLifecycle

/// The carts as CRDTs, which merge with those of other replicas.
///
/// Each cart is a map from product to a counter of units. Its rows in `cart_lines` mirror that value in the same
/// transaction, so CRDTs can be turned off at any time; when they are turned on again, the changes to the rows are
/// adopted. With partitions, the rows are in another database; see `PartitionedCarts`.
struct CartReplica: Sendable {
    typealias Counters = ORMap<String, ORCounter>

    static let migrations =
        CRDTStore<Counters>.migrations + [
            SQLMigration(
                "shared", group: "cart-crdt",
                statements: ["CREATE TABLE shared_carts (user_id TEXT PRIMARY KEY, version BIGINT NOT NULL)"])
        ]

    static let storeName: String = "carts"
    /// After this long without contact to a peer, responses report that the cart may be stale.
    static let maxStaleness = Duration.seconds(5)
    private static let adoptedAtOnce = 64
    /// The periodic adoption picks up the changes of instances that still run without CRDTs.
    private static let adoptionInterval = Duration.seconds(600)

    let store: CRDTStore<Counters>
    private let database: any SQLDatabase
    private let logger: Logger
    private let partitioned: PartitionedCarts?
    private let sweep: PartitionSweep?
    /// Converts the age of the local copy to its replication lag. It is nil unless a `Topology` runs the store.
    private let lag: (@Sendable (Duration) -> Duration)?

    /// - Parameter storeDatabase: the database of the CRDTs if the shop has partitions.
    init(
        database: any SQLDatabase, partition: Partition? = nil, storeDatabase: (any SQLDatabase)? = nil,
        peers: [CRDTPeer], lag: (@Sendable (Duration) -> Duration)? = nil,
        settings: CRDTStoreSettings = CRDTStoreSettings(),
        clock: WallClock, time: TimeSource = .continuous, logger: Logger
    ) {
        var merging: CRDTStore<Counters>.Merge?
        if storeDatabase == nil { merging = Self.merge }
        let store = CRDTStore<Counters>(
            Self.storeName, database: storeDatabase ?? database, peers: peers, settings: settings, time: time,
            milliseconds: { clock.milliseconds }, logger: logger, merging: merging)
        let sweep = partition.map { PartitionSweep(of: $0) }
        self.database = database
        self.logger = logger
        self.store = store
        self.sweep = sweep
        self.lag = lag
        partitioned = storeDatabase.map { _ in PartitionedCarts(store: store, database: database) { sweep?.request() } }
    }

    /// Returns the value of a cart, with all changes that were made here.
    func counters(of userID: String) async throws -> Counters {
        if let partitioned { return try await partitioned.change(of: userID) { _ in }.counters }
        return try await store.value(of: userID, .eventual).value
    }

    /// Merges a cart that was forwarded with an order instead of being replicated.
    func merge(_ incoming: Counters, of userID: String) async throws {
        try await store.update(userID, .eventual) { counters, change in
            guard partitioned == nil else { return counters.merge(incoming) }
            try Self.merge(userID, &counters, incoming, change)
        }
    }

    /// Records that the store has this version of a cart. Version 0 is that of a cart without rows.
    static func markShared(_ version: Int64, of userID: String, _ connection: any SQLConnection) throws {
        guard version > 0 else { return }
        try connection.execute(
            """
            INSERT INTO shared_carts (user_id, version) VALUES (\(userID), \(version))
            ON CONFLICT (user_id) DO UPDATE SET version = excluded.version WHERE excluded.version > shared_carts.version
            """)
    }

    @Sendable private static func merge(
        _ userID: String, _ counters: inout Counters, _ incoming: Counters, _ change: CRDTStore<Counters>.Change
    ) throws {
        try counters.adopt(CartRepository.cart(of: userID, change.connection), at: change.replica)
        counters.merge(incoming)
        try Self.markShared(counters.show(asCartOf: userID, change.connection), of: userID, change.connection)
    }

    func cart(of userID: String) async throws -> Answer<Cart> {
        var consistency: Consistency = .boundedStaleness(Self.maxStaleness)
        // An idle topology does not fetch, so the store's own staleness overstates the lag.
        if let lag, let age = store.staleness, lag(age) <= Self.maxStaleness { consistency = .eventual }
        if let partitioned { return try await partitioned.cart(of: userID, consistency) }
        return try await store.view(userID, consistency, otherwise: .degrade) {
            try CartRepository.cart(of: userID, $1)
        }
    }

    /// Runs a transaction on the rows of a cart, and applies its changes to the CRDT.
    func change<Outcome: Sendable>(
        of userID: String, _ body: @escaping @Sendable (any SQLConnection) throws -> Outcome
    ) async throws -> Outcome {
        if let partitioned { return try await partitioned.change(of: userID, body).outcome }
        return try await store.update(userID, .eventual) { counters, change in
            try counters.adopt(CartRepository.cart(of: userID, change.connection), at: change.replica)
            let outcome = try body(change.connection)
            try counters.adopt(CartRepository.cart(of: userID, change.connection), at: change.replica)
            try Self.markShared(counters.show(asCartOf: userID, change.connection), of: userID, change.connection)
            return outcome
        }.value
    }

    /// Adopts the carts that were changed while CRDTs were off, or whose last change has not reached the store.
    func adoptAll() async throws {
        var last = ""
        while true {
            let users: [String] = try await database.query(
                """
                SELECT user_id FROM carts LEFT JOIN shared_carts USING (user_id)
                WHERE user_id > \(last) AND carts.version <> COALESCE(shared_carts.version, 0)
                ORDER BY user_id LIMIT \(Self.adoptedAtOnce)
                """, as: String.self)
            guard let end = users.last else { return }
            try await withThrowingDiscardingTaskGroup { group in
                for user in users { group.addTask { try await adopt(cartOf: user) } }
            }
            last = end
        }
    }

    private func adopt(cartOf userID: String) async throws {
        do {
            let pass = try await sweep?.partition.enter(userID)
            defer { pass?.end() }
            try await change(of: userID) { _ in }
        } catch is WrongPartition {
            // The partition that serves the user adopts the cart.
        }
    }

    func services(listeningAt address: HostPort?, certificate: SharedCertificate? = nil) -> [any Service] {
        let name = "taking over carts"
        let adoption: any Service =
            sweep?.service(name, every: Self.adoptionInterval, logger: logger) { try await adoptAll() }
            ?? PeriodicWork(name: name, pause: { Self.adoptionInterval }, logger: logger) { try await adoptAll() }
        guard lag == nil else { return [adoption] }
        // A process has one address, but may own several partitions.
        guard let address, sweep?.partition.number ?? 1 == 1 else { return [store, adoption] }
        var settings = FrameSettings()
        settings.certificate = certificate
        let server = FrameServer([store.service], settings: settings, logger: logger)
        let listener = ClosureService {
            do {
                try await cancelWhenGracefulShutdown { try await server.run(host: address.host, port: address.port) }
            } catch  where !(error is CancellationError) {
                throw AppError("--cart-listen: cannot listen on \(address): \(ErrorText.describe(error))")
            }
        }
        return [store, adoption, listener]
    }
}

extension ORMap<String, ORCounter> {
    /// The visible quantities by product. What a merge adds beyond a cart's limits is hidden until there is room.
    fileprivate var shown: [String: Int64] {
        let lines = values.mapValues { Swift.min($0.value, Cart.maxQuantity) }.filter { $0.value > 0 }
        return Dictionary(
            uniqueKeysWithValues: lines.sorted { $0.key < $1.key }.prefix(Cart.maxLines).map { ($0.key, $0.value) })
    }

    func isShown(by cart: Cart) -> Bool {
        shown == Dictionary(uniqueKeysWithValues: cart.lines.map { ($0.productID, $0.quantity) })
    }

    /// Applies the difference between `shown` and `cart`.
    mutating func adopt(_ cart: Cart, at replica: ReplicaID) {
        var before = shown
        for line in cart.lines {
            let had = before.removeValue(forKey: line.productID) ?? 0
            guard line.quantity != had else { continue }
            update(line.productID) { counter in
                if line.quantity < had { counter.clear() }
                counter.add(line.quantity < had ? line.quantity : line.quantity - had, at: replica)
            }
        }
        for product in before.keys { remove(product) }
    }

    /// Writes this value to the rows of a cart, and returns the cart's version. Remaining lines keep their order.
    @discardableResult
    func show(asCartOf userID: String, _ connection: any SQLConnection) throws -> Int64 {
        var repository = try CartRepository(of: [userID], connection)
        let wanted = shown
        let present = Dictionary(uniqueKeysWithValues: repository.entries[0].rows.map { ($0.productID, $0.quantity) })
        if present != wanted {
            for product in present.keys where wanted[product] == nil { repository.remove(product, from: 0) }
            for (product, quantity) in wanted.sorted(by: <) where present[product] != quantity {
                repository.put(product, quantity: quantity, in: 0)
            }
            repository.advance(0)
            try repository.save()
        }
        return repository.entries[0].version
    }
}
