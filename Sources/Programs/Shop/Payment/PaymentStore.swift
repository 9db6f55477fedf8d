import ApusApp
import ApusSecurity

/// Stores the short-lived cards, the charges and the bank's ledger.
///
/// The ledger is append-only. A charge writes a positive entry and a refund a negative one, each at most once per
/// order, so its sum is the shop's balance.
struct PaymentStore: Sendable {
    let database: any SQLDatabase
    let keep: SQLBatch<StoredCard, Void>
    /// Records a pending charge before the bank is called.
    let begin: SQLBatch<Beginning, ChargeOutcome>
    /// Carries out the bank's verdict, unless the charge has been cancelled in the meantime.
    let settle: SQLBatch<Settlement, ChargeOutcome>
    /// Gives back what was taken, and rejects any charge that still arrives for the order.
    let refund: SQLBatch<Refund, Charge>

    init(database: any SQLDatabase) {
        self.database = database
        keep = database.batched(Self.keep(each:in:))
        begin = database.batched(key: { $0.request.orderID }, Self.begin(each:in:))
        settle = database.batched(key: { $0.request.orderID }, Self.settle(each:in:))
        refund = database.batched(key: { $0.orderID }, Self.refund(each:in:))
    }

    static let migrations = [
        SQLMigration(
            "cards", group: "payment",
            statements: [
                """
                CREATE TABLE cards (
                    token_digest TEXT PRIMARY KEY,
                    sealed_number BLOB NOT NULL,
                    last_four TEXT NOT NULL,
                    fingerprint TEXT NOT NULL,
                    expires_at BIGINT NOT NULL
                )
                """,
                "CREATE INDEX cards_by_expiry ON cards (expires_at)",
            ]),
        SQLMigration(
            "charges", group: "payment",
            statements: [
                """
                CREATE TABLE charges (
                    order_id TEXT PRIMARY KEY,
                    state TEXT NOT NULL CHECK (state IN ('pending', 'approved', 'declined', 'refunded', 'cancelled')),
                    amount BIGINT NOT NULL CHECK (amount >= 0),
                    currency TEXT NOT NULL,
                    last_four TEXT NOT NULL,
                    card_fingerprint TEXT NOT NULL,
                    silences BIGINT NOT NULL,
                    fencing_token BIGINT NOT NULL,
                    created_at BIGINT NOT NULL,
                    updated_at BIGINT NOT NULL
                )
                """,
                """
                CREATE TABLE ledger (
                    id TEXT PRIMARY KEY,
                    order_id TEXT NOT NULL,
                    kind TEXT NOT NULL CHECK (kind IN ('charge', 'refund')),
                    amount BIGINT NOT NULL,
                    currency TEXT NOT NULL,
                    created_at BIGINT NOT NULL,
                    UNIQUE (order_id, kind),
                    CHECK ((kind = 'charge' AND amount > 0) OR (kind = 'refund' AND amount < 0))
                )
                """,
            ]),
    ]
}

extension PaymentStore {
    struct StoredCard: Hashable, Sendable {
        let tokenDigest: String
        let sealedNumber: [UInt8]
        let lastFour: String
        let fingerprint: String
        /// Milliseconds since 1970.
        let expiresAt: Int64
    }

    @Sendable static func keep(each cards: [StoredCard], in connection: any SQLConnection) throws -> [Void] {
        try connection.execute(each: cards) {
            """
            INSERT INTO cards (token_digest, sealed_number, last_four, fingerprint, expires_at)
            VALUES (\($0.tokenDigest), \($0.sealedNumber), \($0.lastFour), \($0.fingerprint), \($0.expiresAt))
            """
        }
        return Array(repeating: (), count: cards.count)
    }

    /// Caps the expiry of all cards at `latest`, which matters after the clock was set back.
    func boundCards(to latest: Int64) async throws {
        try await database.execute(
            "UPDATE cards SET expires_at = \(latest) WHERE expires_at > \(latest + WallClock.toleranceMilliseconds)")
    }

    /// Deletes at most `limit` expired cards, and returns their number.
    func deleteExpiredCards(now: Int64, limit: Int) async throws -> Int {
        try await database.execute(
            """
            DELETE FROM cards WHERE token_digest IN
                (SELECT token_digest FROM cards WHERE expires_at <= \(now) ORDER BY expires_at LIMIT \(limit))
            """)
    }

    func forgetCards(ofOrders ids: [String]) async throws {
        try await database.transaction { connection in
            try connection.execute(each: ids) {
                "UPDATE charges SET last_four = '', card_fingerprint = '' WHERE order_id = \($0)"
            }
        }
    }
}
