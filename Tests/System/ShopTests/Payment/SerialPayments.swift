import ApusSQL

@testable import shop

/// The payment operations for one input at a time, a statement for each step: the oracle of the batched bodies.
struct SerialPayments {
    let connection: any SQLConnection
    /// Milliseconds since 1970.
    let now: Int64

    func keep(_ card: PaymentStore.StoredCard) throws {
        try connection.execute(
            """
            INSERT INTO cards (token_digest, sealed_number, last_four, fingerprint, expires_at)
            VALUES (\(card.tokenDigest), \(card.sealedNumber), \(card.lastFour), \(card.fingerprint), \(card.expiresAt))
            """)
    }

    func begin(_ request: PaymentStore.ChargeRequest) throws -> ChargeOutcome {
        let found = try find(request.orderID)
        if let found, let rejection = self.rejection(of: request, against: found) { return rejection }
        if let charge = found, charge.state != .pending { return .settled(charge) }
        guard let card = try self.card(request.cardTokenDigest) else {
            // The bank may have taken the money before the card expired, with only its response lost.
            guard let found, try hasCharged(request.orderID) else { return .unknownCard }
            var approved = found
            approved.state = .approved
            try save(approved, isNew: false)
            return .settled(approved)
        }
        try save(
            Charge(
                orderID: request.orderID, state: .pending, amount: request.amount, currency: request.currency,
                lastFour: card.lastFour, cardFingerprint: card.fingerprint, silences: found?.silences ?? 0),
            isNew: found == nil)
        return .ask(card)
    }

    func settle(_ request: PaymentStore.ChargeRequest, verdict: PaymentStore.Verdict, ledgerID: String) throws
        -> ChargeOutcome
    {
        guard let found = try find(request.orderID) else { return .cancelled }
        if let rejection = self.rejection(of: request, against: found) { return rejection }
        guard found.state == .pending else { return .settled(found) }
        if verdict != .decline { try enterCharge(found, ledgerID: ledgerID) }
        if case .loseResponse(let times) = verdict, found.silences < times {
            var silent = found
            silent.silences += 1
            try save(silent, isNew: false)
            return .silent
        }
        var settled = found
        settled.state = verdict == .decline ? .declined : .approved
        try save(settled, isNew: false)
        try forgetCard(request.cardTokenDigest)
        return .settled(settled)
    }

    func refund(orderID: String, ledgerID: String) throws -> Charge {
        guard let found = try find(orderID) else {
            let tombstone = Charge(
                orderID: orderID, state: .cancelled, amount: .zero, currency: Money.currency, lastFour: "",
                cardFingerprint: "", silences: 0)
            try save(tombstone, isNew: true)
            return tombstone
        }
        var charge = found
        switch charge.state {
        case .pending, .approved:
            let given = try enterRefund(orderID: orderID, ledgerID: ledgerID)
            charge.state = given ? .refunded : .cancelled
        case .declined, .refunded, .cancelled: break
        }
        try save(charge, isNew: false)
        return charge
    }

    private func find(_ orderID: String) throws -> Charge? {
        let row = try connection.queryOne(
            """
            SELECT state, amount, currency, last_four, card_fingerprint, silences
            FROM charges WHERE order_id = \(orderID)
            """)
        guard let row else { return nil }
        return Charge(
            orderID: orderID, state: try row.decode("state"), amount: try row.decode("amount"),
            currency: try row.decode("currency"), lastFour: try row.decode("last_four"),
            cardFingerprint: try row.decode("card_fingerprint"), silences: try row.decode("silences"))
    }

    /// Returns why `request` may not continue the stored charge, or nil if it may.
    private func rejection(of request: PaymentStore.ChargeRequest, against found: Charge) -> ChargeOutcome? {
        switch found.state {
        case .refunded, .cancelled: return .cancelled
        case .pending, .approved, .declined: break
        }
        guard found.amount == request.amount, found.currency == request.currency else { return .differs }
        return nil
    }

    private func card(_ tokenDigest: String) throws -> PaymentStore.StoredCard? {
        let row = try connection.queryOne(
            """
            SELECT sealed_number, last_four, fingerprint, expires_at FROM cards
            WHERE token_digest = \(tokenDigest) AND expires_at > \(now)
            """)
        guard let row else { return nil }
        return PaymentStore.StoredCard(
            tokenDigest: tokenDigest, sealedNumber: try row.decode("sealed_number"),
            lastFour: try row.decode("last_four"), fingerprint: try row.decode("fingerprint"),
            expiresAt: try row.decode("expires_at"))
    }

    private func forgetCard(_ tokenDigest: String) throws {
        try connection.execute("DELETE FROM cards WHERE token_digest = \(tokenDigest)")
    }

    private func save(_ charge: Charge, isNew: Bool) throws {
        guard isNew else {
            try connection.execute(
                """
                UPDATE charges SET state = \(charge.state), silences = \(charge.silences),
                    updated_at = \(now) WHERE order_id = \(charge.orderID)
                """)
            return
        }
        try connection.execute(
            """
            INSERT INTO charges (order_id, state, amount, currency, last_four, card_fingerprint, silences,
                fencing_token, created_at, updated_at)
            VALUES (\(charge.orderID), \(charge.state), \(charge.amount), \(charge.currency), \(charge.lastFour),
                \(charge.cardFingerprint), \(charge.silences), 0, \(now), \(now))
            """)
    }

    /// Records the charge in the ledger, at most once for each order.
    private func enterCharge(_ charge: Charge, ledgerID: String) throws {
        try connection.execute(
            """
            INSERT INTO ledger (id, order_id, kind, amount, currency, created_at)
            VALUES (\(ledgerID), \(charge.orderID), 'charge', \(charge.amount), \(charge.currency), \(now))
            ON CONFLICT (order_id, kind) DO NOTHING
            """)
    }

    private func hasCharged(_ orderID: String) throws -> Bool {
        try connection.queryOne("SELECT 1 FROM ledger WHERE order_id = \(orderID) AND kind = 'charge'") != nil
    }

    /// Records the refund in the ledger, and returns false if nothing had been charged.
    private func enterRefund(orderID: String, ledgerID: String) throws -> Bool {
        try connection.execute(
            """
            INSERT INTO ledger (id, order_id, kind, amount, currency, created_at)
            SELECT \(ledgerID), order_id, 'refund', -amount, currency, \(now) FROM ledger
            WHERE order_id = \(orderID) AND kind = 'charge'
            """) == 1
    }
}
