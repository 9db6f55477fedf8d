import ApusApp
import ApusCRDT
import ApusConsistency
import ApusPrimitives

/// Keeps the cart rows of a partition consistent with the CRDTs, which are all in the first partition's database.
///
/// No transaction spans both databases. A change therefore commits the rows together with their CRDT value
/// (`cart_states`), which is then merged into the store; merging is idempotent. `shared_carts` has the last merged
/// version. Changes from other replicas reach the rows when the cart is next used. Callers hold a pass for the user.
struct PartitionedCarts: Sendable {
    typealias Counters = CartReplica.Counters

    static let migration = SQLMigration(
        "states", group: "cart-partition",
        statements: ["CREATE TABLE cart_states (user_id TEXT PRIMARY KEY, state BLOB NOT NULL)"])

    let store: CRDTStore<Counters>
    let database: any SQLDatabase
    /// Called when a committed change has not reached the CRDT store.
    let onUnshared: @Sendable () -> Void

    /// Records the values that the rows of an unpartitioned database show.
    static func recordStates(_ connection: any SQLConnection) throws {
        try connection.execute(
            "INSERT INTO cart_states SELECT key, value FROM apus_crdt_values WHERE store = \(CartReplica.storeName)")
    }

    func cart(of userID: String, _ consistency: Consistency) async throws -> Answer<Cart> {
        let cart = try await sharedCart(of: userID)
        let stored = try await store.value(of: userID, consistency, otherwise: .degrade)
        if let cart, stored.value.isShown(by: cart) { return Answer(cart, stored.receipt) }
        return Answer(try await change(of: userID) { try CartRepository.cart(of: userID, $0) }.outcome, stored.receipt)
    }

    /// Runs a transaction on the current rows of a cart, and returns its outcome and the cart's new value.
    func change<Outcome: Sendable>(
        of userID: String, _ body: @escaping @Sendable (any SQLConnection) throws -> Outcome
    ) async throws -> (outcome: Outcome, counters: Counters) {
        // The version is read before the store, so that `stored` includes it.
        let sharedVersion = try await sharedCart(of: userID)?.version
        let (stored, replica) = try await store.update(userID, .eventual) { ($0, $1.replica) }.value
        let (outcome, counters, version) = try await database.transaction { connection in
            let cart = try CartRepository.cart(of: userID, connection)
            var counters = Counters()
            // A state that the store already has is skipped, because it could resurrect garbage-collected entries.
            if cart.version != sharedVersion {
                counters = try Self.state(of: userID, connection)
                counters.adopt(cart, at: replica)
            }
            counters.merge(stored)
            try counters.show(asCartOf: userID, connection)
            let outcome = try body(connection)
            try counters.adopt(CartRepository.cart(of: userID, connection), at: replica)
            let version = try counters.show(asCartOf: userID, connection)
            try connection.execute(
                """
                INSERT INTO cart_states (user_id, state) VALUES (\(userID), \(counters.encoded()))
                ON CONFLICT (user_id) DO UPDATE SET state = excluded.state
                """)
            return (outcome, counters, version)
        }
        do {
            if counters != stored { try await store.update(userID, .eventual) { value, _ in value.merge(counters) } }
            if version != sharedVersion {
                try await database.transaction { try CartReplica.markShared(version, of: userID, $0) }
            }
        } catch {
            // The change is committed, so its caller must not repeat it.
            onUnshared()
        }
        return (outcome, counters)
    }

    /// Returns nil if the cart has changes that the store may lack.
    private func sharedCart(of userID: String) async throws -> Cart? {
        try await database.read { connection in
            let cart = try CartRepository.cart(of: userID, connection)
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
