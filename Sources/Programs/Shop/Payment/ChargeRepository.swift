import ApusSQL

/// Decides the charges of one batch in memory, and then writes the changes with one statement of each kind.
///
/// No two operations of a batch may concern the same order. Times are milliseconds since 1970.
struct ChargeRepository {
    private let connection: any SQLConnection
    private var inserted: [(charge: Charge, now: Int64)] = []
    private var updated: [(charge: Charge, now: Int64)] = []
    private var entries: [SQLQuery] = []
    /// The token digests of the cards that `write` deletes.
    var usedCards: [String] = []

    init(_ connection: any SQLConnection) { self.connection = connection }

    func find(_ orderIDs: [String]) throws -> [Charge?] {
        let rows = try connection.query(each: orderIDs) {
            "SELECT state, amount, currency, last_four, card_fingerprint, silences FROM charges WHERE order_id = \($0)"
        }
        return try zip(orderIDs, rows).map { orderID, rows in try Self.charge(orderID, in: rows.first) }
    }

    /// Returns the charge and the card of each request, in one round trip. A card may have expired.
    func findWithCards(
        _ requests: [PaymentStore.ChargeRequest]
    ) throws -> [(charge: Charge?, card: PaymentStore.StoredCard?)] {
        let rows = try connection.query(each: requests) {
            """
            SELECT state, amount, currency, charges.last_four, card_fingerprint, silences,
                sealed_number, cards.last_four AS card_last_four, fingerprint, expires_at
            FROM (SELECT 1) AS request
            LEFT JOIN charges ON order_id = \($0.orderID) LEFT JOIN cards ON token_digest = \($0.cardTokenDigest)
            """
        }
        return try zip(requests, rows).map { request, rows in
            (try Self.charge(request.orderID, in: rows.first), try Self.card(request.cardTokenDigest, in: rows.first))
        }
    }

    func charged(_ orderIDs: [String]) throws -> [String: (amount: Money, currency: String)] {
        let rows = try connection.query(each: orderIDs) {
            "SELECT amount, currency FROM ledger WHERE order_id = \($0) AND kind = 'charge'"
        }
        var charged: [String: (amount: Money, currency: String)] = [:]
        for (orderID, rows) in zip(orderIDs, rows) {
            if let row = rows.first { charged[orderID] = (try row.decode(at: 0), try row.decode(at: 1)) }
        }
        return charged
    }

    mutating func save(_ charge: Charge, isNew: Bool, now: Int64) {
        if isNew { inserted.append((charge, now)) } else { updated.append((charge, now)) }
    }

    /// Adds a charge, or with a negative amount a refund, to the ledger, unless the order already has one.
    mutating func enter(_ amount: Money, _ currency: String, of orderID: String, ledgerID: String, now: Int64) {
        let kind = amount < .zero ? "refund" : "charge"
        entries.append(
            """
            INSERT INTO ledger (id, order_id, kind, amount, currency, created_at)
            VALUES (\(ledgerID), \(orderID), \(kind), \(amount), \(currency), \(now))
            ON CONFLICT (order_id, kind) DO NOTHING
            """)
    }

    func write() throws {
        // Nothing reads `fencing_token`, but the column has no default.
        try connection.execute(each: inserted) { charge, now in
            """
            INSERT INTO charges (order_id, state, amount, currency, last_four, card_fingerprint, silences,
                fencing_token, created_at, updated_at)
            VALUES (\(charge.orderID), \(charge.state), \(charge.amount), \(charge.currency), \(charge.lastFour),
                \(charge.cardFingerprint), \(charge.silences), 0, \(now), \(now))
            """
        }
        try connection.execute(each: updated) { charge, now in
            """
            UPDATE charges SET state = \(charge.state), silences = \(charge.silences), updated_at = \(now)
            WHERE order_id = \(charge.orderID)
            """
        }
        try connection.execute(each: entries)
        try connection.execute(each: usedCards) { "DELETE FROM cards WHERE token_digest = \($0)" }
    }

    private static func charge(_ orderID: String, in row: SQLRow?) throws -> Charge? {
        guard let row, let state = try row.decode(at: 0, as: Charge.State?.self) else { return nil }
        return Charge(
            orderID: orderID, state: state, amount: try row.decode(at: 1), currency: try row.decode(at: 2),
            lastFour: try row.decode(at: 3), cardFingerprint: try row.decode(at: 4), silences: try row.decode(at: 5))
    }

    private static func card(_ tokenDigest: String, in row: SQLRow?) throws -> PaymentStore.StoredCard? {
        guard let row, let expiresAt = try row.decode(at: 9, as: Int64?.self) else { return nil }
        return PaymentStore.StoredCard(
            tokenDigest: tokenDigest, sealedNumber: try row.decode(at: 6), lastFour: try row.decode(at: 7),
            fingerprint: try row.decode(at: 8), expiresAt: expiresAt)
    }
}
