import ApusSQL

enum ChargeOutcome: Hashable, Sendable {
    /// The charge has reached a state that completes the request.
    case settled(Charge)
    case ask(PaymentStore.StoredCard)
    /// The bank took the money, and its response was lost.
    case silent
    /// The card's token is unknown, used up or too old.
    case unknownCard
    /// The order was cancelled or refunded, so it may not be charged any more.
    case cancelled
    /// The order was charged with another amount or currency.
    case differs
}

extension PaymentStore {
    struct ChargeRequest: Hashable, Sendable {
        let orderID: String
        let amount: Money
        let currency: String
        let cardTokenDigest: String
    }

    enum Verdict: Hashable, Sendable {
        case approve
        case decline
        /// The bank takes the money and its response is lost, up to this many times for one order.
        case loseResponse(times: Int)
    }

    /// The input of `begin`. Here and below, `now` is in milliseconds since 1970.
    struct Beginning: Sendable {
        let request: ChargeRequest
        let now: Int64
    }

    struct Settlement: Sendable {
        let request: ChargeRequest
        let verdict: Verdict
        let ledgerID: String
        let now: Int64
    }

    struct Refund: Sendable {
        let orderID: String
        let ledgerID: String
        let now: Int64
    }

    @Sendable static func begin(each inputs: [Beginning], in connection: any SQLConnection) throws -> [ChargeOutcome] {
        var repository = ChargeRepository(connection)
        let found = try repository.findWithCards(inputs.map(\.request))
        let outcomes = try zip(inputs, found).map { input, found -> ChargeOutcome in
            let request: ChargeRequest = input.request
            if let rejection = found.charge?.rejection(of: request) { return rejection }
            if let charge = found.charge, charge.state != .pending { return .settled(charge) }
            guard let card = found.card, card.expiresAt > input.now else {
                // The bank may have taken the money before the card expired, with only its response lost.
                guard var charge = found.charge, try !repository.charged([request.orderID]).isEmpty else {
                    return .unknownCard
                }
                charge.state = .approved
                repository.save(charge, isNew: false, now: input.now)
                return .settled(charge)
            }
            let pending = Charge(
                orderID: request.orderID, state: .pending, amount: request.amount, currency: request.currency,
                lastFour: card.lastFour, cardFingerprint: card.fingerprint, silences: found.charge?.silences ?? 0)
            repository.save(pending, isNew: found.charge == nil, now: input.now)
            return .ask(card)
        }
        try repository.write()
        return outcomes
    }

    @Sendable static func settle(each inputs: [Settlement], in connection: any SQLConnection) throws -> [ChargeOutcome]
    {
        var repository = ChargeRepository(connection)
        let charges: [Charge?] = try repository.find(inputs.map(\.request.orderID))
        let outcomes = zip(inputs, charges).map { input, found -> ChargeOutcome in
            guard var charge = found else { return .cancelled }
            let request: ChargeRequest = input.request
            if let rejection = charge.rejection(of: request) { return rejection }
            guard charge.state == .pending else { return .settled(charge) }
            if input.verdict != .decline {
                repository.enter(
                    charge.amount, charge.currency, of: charge.orderID, ledgerID: input.ledgerID, now: input.now)
            }
            if case .loseResponse(let times) = input.verdict, charge.silences < times {
                charge.silences += 1
                repository.save(charge, isNew: false, now: input.now)
                return .silent
            }
            charge.state = input.verdict == .decline ? .declined : .approved
            repository.save(charge, isNew: false, now: input.now)
            repository.usedCards.append(request.cardTokenDigest)
            return .settled(charge)
        }
        try repository.write()
        return outcomes
    }

    @Sendable static func refund(each inputs: [Refund], in connection: any SQLConnection) throws -> [Charge] {
        var repository = ChargeRepository(connection)
        let charges: [Charge?] = try repository.find(inputs.map(\.orderID))
        let charged = try repository.charged(charges.compactMap { $0?.mayHoldMoney == true ? $0?.orderID : nil })
        let outcomes = zip(inputs, charges).map { input, found -> Charge in
            guard var charge = found else {
                let tombstone = Charge(
                    orderID: input.orderID, state: .cancelled, amount: .zero, currency: Money.currency, lastFour: "",
                    cardFingerprint: "", silences: 0)
                repository.save(tombstone, isNew: true, now: input.now)
                return tombstone
            }
            if let taken = charged[input.orderID] {
                let amount = Money(-taken.amount.minorUnits)
                repository.enter(amount, taken.currency, of: input.orderID, ledgerID: input.ledgerID, now: input.now)
                charge.state = .refunded
            } else if charge.mayHoldMoney {
                charge.state = .cancelled
            }
            repository.save(charge, isNew: false, now: input.now)
            return charge
        }
        try repository.write()
        return outcomes
    }
}

extension Charge {
    fileprivate var mayHoldMoney: Bool { state == .pending || state == .approved }

    /// Returns why `request` may not continue this charge; nil if it may.
    fileprivate func rejection(of request: PaymentStore.ChargeRequest) -> ChargeOutcome? {
        if state == .refunded || state == .cancelled { return .cancelled }
        return amount == request.amount && currency == request.currency ? nil : .differs
    }
}
