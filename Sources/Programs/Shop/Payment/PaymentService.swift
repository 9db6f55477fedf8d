import ApusApp
import ApusPrimitives
import ApusSecurity

/// Charges and refunds orders at the test bank, each at most once per order.
final class PaymentService: Sendable {
    /// The largest charge, in minor units.
    static let maxAmount = Money(1_000_000_000_000)
    /// The maximum number of expired cards that one transaction deletes.
    static let maxDeletedCards: Int = 500
    /// A bank call that takes longer is logged.
    static let slowBank = Duration.seconds(1)

    let store: PaymentStore
    let clock: WallClock
    let tunables: SettingValues
    private let vault: CardVault
    private let time: TimeSource
    private let logger: Logger
    private let inFlight = Locked(Int64(0))

    init(
        database: any SQLDatabase, vault: CardVault, tunables: SettingValues = .defaults, clock: WallClock = .system,
        time: TimeSource = .continuous, logger: Logger = Logger(label: "payment")
    ) {
        store = PaymentStore(database: database)
        self.vault = vault
        self.tunables = tunables
        self.clock = clock
        self.time = time
        self.logger = logger
    }

    /// Exchanges a card number for a short-lived token.
    ///
    /// - Throws: `Problem` 422 for an invalid card number.
    func tokenize(_ text: String) async throws -> String {
        let number = try CardNumber(text, field: "card_number")
        let token = Secrets.newToken()
        let digest = Secrets.digest(token)
        try await store.keep(
            PaymentStore.StoredCard(
                tokenDigest: digest, sealedNumber: try vault.seal(number, for: digest), lastFour: number.lastFour,
                fingerprint: vault.fingerprint(number),
                expiresAt: clock.milliseconds + tunables[PaymentTunable.cardTokenSeconds] * 1000))
        return token
    }

    /// Returns once the order is paid.
    ///
    /// - Throws: a 4xx `Problem`, whose detail becomes the reason of the order's cancellation; 502 `bank-silent` or 503, after
    ///   which the call can be repeated; `CancellationError`.
    func charge(_ payment: PaymentRPC.Payment) async throws {
        guard payment.amount > .zero, payment.amount <= Self.maxAmount else {
            throw Problem.unprocessable("This total cannot be charged to a card.", field: "amount")
        }
        guard payment.currency == Money.currency else {
            throw Problem.unprocessable("We cannot charge a card in this currency.", field: "currency")
        }
        let order = PaymentStore.ChargeRequest(
            orderID: payment.orderID, amount: payment.amount, currency: payment.currency,
            cardTokenDigest: Secrets.digest(payment.cardToken))
        let begun = try await store.begin(.init(request: order, now: clock.milliseconds))
        guard case .ask(let card) = begun else { return try Self.requireApproval(begun) }
        try admitToBank()
        defer { inFlight.withLock { $0 -= 1 } }
        let start = time.now()
        let verdict = try await verdict(on: card)
        if case let took = time.now() - start, took > Self.slowBank {
            logger.warning(
                "the bank was slow to respond", metadata: ["milliseconds": "\(Int(took / .milliseconds(1)))"])
        }
        let settlement = PaymentStore.Settlement(
            request: order, verdict: verdict, ledgerID: Identifiers.next(at: clock), now: clock.milliseconds)
        try Self.requireApproval(await store.settle(settlement))
    }

    /// Returns the order's money if any was taken, and rejects its charge from now on.
    @discardableResult
    func refund(orderID: String) async throws -> Charge {
        try await store.refund(.init(orderID: orderID, ledgerID: Identifiers.next(at: clock), now: clock.milliseconds))
    }

    /// Deletes the expired cards, and returns their number.
    @discardableResult
    func deleteExpiredCards() async throws -> Int {
        try await store.boundCards(to: clock.milliseconds + tunables[PaymentTunable.cardTokenSeconds] * 1000)
        var total = 0
        while true {
            let count = try await store.deleteExpiredCards(now: clock.milliseconds, limit: Self.maxDeletedCards)
            total += count
            if count < Self.maxDeletedCards { return total }
        }
    }

    /// Returns the test bank's decision. For the slow card it waits first, before any money moves.
    private func verdict(on card: PaymentStore.StoredCard) async throws -> PaymentStore.Verdict {
        guard let number = try vault.open(card.sealedNumber, for: card.tokenDigest) else { return .decline }
        switch TestCard(rawValue: number.digits) {
        case .approves: return .approve
        case .declines, nil: return .decline
        case .isSlow:
            try await time.sleep(for: .milliseconds(tunables[PaymentTunable.bankSlowMilliseconds]))
            return .approve
        case .failsAfterCharging:
            return .loseResponse(times: Int(tunables[PaymentTunable.bankFailuresAfterCharge]))
        case .alwaysFailsAfterCharging: return .loseResponse(times: .max)
        }
    }

    /// Counts a charge in `inFlight`, which the caller must decrement again.
    private func admitToBank() throws {
        let limit = tunables[PaymentTunable.bankMaxInFlight]
        try inFlight.withLock { count in
            guard count < limit else {
                throw Problem.unavailable(
                    "Too many charges are waiting for the bank.", policy: "bank-bulkhead", retryAfter: .seconds(1))
            }
            count += 1
        }
    }

    /// The saga stores the detail of a rejection, so that must have no digits of the card.
    private static func requireApproval(_ outcome: ChargeOutcome) throws {
        switch outcome {
        case .settled(let charge) where charge.state == .approved: return
        case .settled:
            throw Problem("card-declined", status: 402, title: "Card Declined", detail: "Your card was declined.")
        case .ask, .silent:
            throw Problem(
                "bank-silent", status: 502, title: "Bank Silent",
                detail: "The bank did not respond, so it is unknown whether the card was charged; retry.",
                extensions: ["service": "bank"])
        case .unknownCard:
            throw Problem(
                "unknown-card-token", status: 422, title: "Unknown Card Token",
                detail: "We could not process your order in time, and we keep card details only briefly. "
                    + "The items are back in your cart. Please order again.")
        case .cancelled: throw Problem.rejectedStep("charge-called-off", title: "Charge Called Off")
        case .differs: throw Problem.rejectedStep("charge-differs", title: "Charge Differs")
        }
    }
}
