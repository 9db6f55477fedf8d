import ApusApp
import ApusCRDT
import ApusConsistency
import ApusPrimitives
import ApusSecurity
import ServiceLifecycle

/// The carts as CRDTs, which merge with those of other replicas.
///
/// Each cart is a map from product to a counter of units. Its rows in `cart_lines` mirror that value, so CRDTs can be turned
/// off at any time; when they are turned on again, the changes to the rows are adopted.
///
/// The rows are in their buyer's partition, but all CRDTs are in the first one, and no transaction spans both. A change
/// therefore commits the rows together with their value (`cart_states`), which is then merged into the store; merging is
/// idempotent. `shared_carts` has the last merged version. Changes from other replicas reach the rows when the cart is next used.
struct CartReplica: Sendable {
    typealias Counters = ORMap<String, ORCounter>

    /// A committed change of the rows, which the store may still lack.
    private struct Commit<Outcome: Sendable>: Sendable {
        let outcome: Outcome
        let counters: Counters
        /// Whether `counters` differs from the value in the store.
        let isNew: Bool
        /// The version of the rows; nil if `shared_carts` already has it.
        let version: Int64?
    }

    static let migrations: [SQLMigration] =
        CRDTStore<Counters>.migrations + [
            SQLMigration(
                "shared", group: "cart-crdt",
                statements: ["CREATE TABLE shared_carts (user_id TEXT PRIMARY KEY, version BIGINT NOT NULL)"]),
            SQLMigration(
                "states", group: "cart-partition",
                statements: ["CREATE TABLE cart_states (user_id TEXT PRIMARY KEY, state BLOB NOT NULL)"]),
            firstStatesMigration,
        ]

    static let storeName: String = "carts"
    /// After this long without contact to a peer, responses report that the cart may be stale.
    static let maxStaleness: Duration = .seconds(5)
    private static let maxConcurrentAdoptions: Int = 64
    /// Calls `counters(of:)` with a user's ID.
    static let shareJob: JobKind<String> = JobKind("share-cart")

    let store: CRDTStore<Counters>
    /// The database of the rows.
    let database: any SQLDatabase
    /// Converts the age of the local copy to its replication lag, if the two differ.
    var lag: (@Sendable (Duration) -> Duration)?
    /// Arranges a later call of `counters(of:)` for a user whose committed change has not reached the store.
    var shareLater: @Sendable (_ userID: String) async throws -> Void = { _ in }

    func cart(of userID: String) async throws -> Answer<Cart> {
        var consistency: Consistency = .boundedStaleness(Self.maxStaleness)
        // An idle topology does not fetch, so the store's own staleness overstates the lag.
        if let lag, let age = store.staleness, lag(age) <= Self.maxStaleness { consistency = .eventual }
        let cart: Cart? = try await sharedCart(of: userID)
        let stored: Answer<Counters> = try await store.value(of: userID, consistency, otherwise: .degrade)
        if let cart, stored.value.isShown(by: cart) { return Answer(cart, stored.receipt) }
        return Answer(try await change(of: userID) { try CartRepository.cart(of: userID, $0) }, stored.receipt)
    }

    /// Runs a transaction on the current rows of a cart, and applies its changes to the CRDT.
    func change<Outcome: Sendable>(
        of userID: String, _ body: @escaping @Sendable (any SQLConnection) throws -> Outcome
    ) async throws -> Outcome {
        let commit: Commit<Outcome> = try await commit(to: userID, body)
        do {
            try await share(commit, of: userID)
        } catch {
            // The change is committed, so its caller must not repeat it. If this fails too, the periodic adoption finds it.
            try? await shareLater(userID)
        }
        return commit.outcome
    }

    /// Returns the value of a cart, after all changes that were made here have reached the store.
    @discardableResult
    func counters(of userID: String) async throws -> Counters {
        let commit: Commit<Void> = try await commit(to: userID) { _ in }
        try await share(commit, of: userID)
        return commit.counters
    }

    /// Merges a value into the store, such as a cart that was forwarded with an order.
    func merge(_ incoming: Counters, of userID: String) async throws {
        try await store.update(userID, .eventual) { counters, _ in counters.merge(incoming) }
    }

    /// Adopts the carts that were changed while CRDTs were off, or whose last change has not reached the store.
    func adoptAll() async throws { try await forEachUnsharedCart { try await counters(of: $0) } }

    private func forEachUnsharedCart(_ body: @escaping @Sendable (_ userID: String) async throws -> Void) async throws {
        var last: String = ""
        while true {
            let users: [String] = try await database.query(
                """
                SELECT user_id FROM carts LEFT JOIN shared_carts USING (user_id)
                WHERE user_id > \(last) AND carts.version <> COALESCE(shared_carts.version, 0)
                ORDER BY user_id LIMIT \(Self.maxConcurrentAdoptions)
                """, as: String.self)
            guard let end = users.last else { return }
            try await withThrowingDiscardingTaskGroup { group in
                for user in users { group.addTask { try await body(user) } }
            }
            last = end
        }
    }

    private func commit<Outcome: Sendable>(
        to userID: String, _ body: @escaping @Sendable (any SQLConnection) throws -> Outcome
    ) async throws -> Commit<Outcome> {
        // The version is read before the store, so that `stored` includes it.
        let sharedVersion: Int64? = try await sharedCart(of: userID)?.version
        let (stored, replica): (Counters, ReplicaID) =
            try await store.update(userID, .eventual) { ($0, $1.replica) }.value
        return try await database.transaction { connection in
            let cart: Cart = try CartRepository.cart(of: userID, connection)
            var counters = Counters()
            // A state that the store already has is skipped, because it could resurrect garbage-collected entries.
            if cart.version != sharedVersion {
                counters = try Self.state(of: userID, connection)
                counters.adopt(cart, at: replica)
            }
            counters.merge(stored)
            try counters.show(asCartOf: userID, connection)
            let outcome: Outcome = try body(connection)
            try counters.adopt(CartRepository.cart(of: userID, connection), at: replica)
            let version: Int64 = try counters.show(asCartOf: userID, connection)
            try connection.execute(
                """
                INSERT INTO cart_states (user_id, state) VALUES (\(userID), \(counters.encoded()))
                ON CONFLICT (user_id) DO UPDATE SET state = excluded.state
                """)
            return Commit(
                outcome: outcome, counters: counters, isNew: counters != stored,
                version: version == sharedVersion ? nil : version)
        }
    }

    private func share<Outcome>(_ commit: Commit<Outcome>, of userID: String) async throws {
        if commit.isNew { try await merge(commit.counters, of: userID) }
        guard let version = commit.version else { return }
        try await database.execute(
            """
            INSERT INTO shared_carts (user_id, version) VALUES (\(userID), \(version))
            ON CONFLICT (user_id) DO UPDATE SET version = excluded.version WHERE excluded.version > shared_carts.version
            """)
    }

    /// Returns nil if the cart has changes that the store may lack. Version 0 is that of a cart without rows.
    private func sharedCart(of userID: String) async throws -> Cart? {
        try await database.read { connection in
            let cart: Cart = try CartRepository.cart(of: userID, connection)
            let version: Int64? = try connection.queryValue(
                "SELECT version FROM shared_carts WHERE user_id = \(userID)")
            return cart.version == version ?? 0 ? cart : nil
        }
    }

    private static func state(of userID: String, _ connection: any SQLConnection) throws -> Counters {
        let bytes: Bytes? = try connection.queryValue("SELECT state FROM cart_states WHERE user_id = \(userID)")
        return try bytes.map { try Counters(decoding: $0) } ?? Counters()
    }
}

extension CartReplica {
    /// Creates the replica of a component, and declares its adoption. The caller must run `store`.
    init(
        in app: ComponentContext, peers: [CRDTPeer], lag: (@Sendable (Duration) -> Duration)? = nil,
        settings: CRDTStoreSettings = CRDTStoreSettings()
    ) {
        // All partitions write to the first one's database without its fence, which is safe because CRDTs merge.
        let first: (any SQLDatabase)? = app.storedDatabases.first
        let store = CRDTStore<Counters>(
            Self.storeName, database: first ?? app.database, peers: peers, settings: settings, time: app.time,
            milliseconds: { [clock = app.clock] in clock.milliseconds }, logger: app.logger)
        self.init(store: store, database: app.database, lag: lag) { user in
            try await app.database.transaction { try app.enqueue(Self.shareJob, user, in: $0) }
        }
        // A job keeps its rhythm across restarts, but a crash or a change of `--carts` is just what leaves carts unshared.
        let adoptionAtStart = ClosureService { [self] in
            // The job finds the carts for which this fails.
            try? await cancelWhenGracefulShutdown {
                try await forEachUnsharedCart { user in
                    _ = try? await app.withKey(user) { try await counters(of: user) }
                }
            }
            try await gracefulShutdown()
        }
        app.run([adoptionAtStart])
        app.every(.seconds(600), "adopt-carts") { [self] in try await adoptAll() }
    }
}
