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
    /// A coordinator with this higher fencing token has taken the order over.
    case superseded(by: Int64)
}

extension PaymentStore {
    struct ChargeRequest: Hashable, Sendable {
        let orderID: String
        let amount: Money
        let currency: String
        let cardTokenDigest: String
        let fencingToken: Int64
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
        let token: Int64
        let ledgerID: String
        let now: Int64
    }

    @Sendable static func begin(each inputs: [Beginning], in connection: any SQLConnection) throws -> [ChargeOutcome] {
        var repository = ChargeRepository(connection)
        let found = try repository.findWithCards(inputs.map(\.request))
        let outcomes = try zip(inputs, found).map { input, found -> ChargeOutcome in
            let (request, record) = (input.request, found.record)
            if let rejection = record?.rejection(of: request) { return rejection }
            if let charge = record?.charge, charge.state != .pending { return .settled(charge) }
            guard let card = found.card, card.expiresAt > input.now else {
                // The bank may have taken the money before the card expired, with only its response lost.
                guard var charge = record?.charge, try !repository.charged([request.orderID]).isEmpty else {
                    return .unknownCard
                }
                charge.state = .approved
                repository.save(charge, token: request.fencingToken, isNew: false, now: input.now)
                return .settled(charge)
            }
            let pending = Charge(
                orderID: request.orderID, state: .pending, amount: request.amount, currency: request.currency,
                lastFour: card.lastFour, cardFingerprint: card.fingerprint, silences: record?.charge.silences ?? 0)
            repository.save(pending, token: request.fencingToken, isNew: record == nil, now: input.now)
            return .ask(card)
        }
        try repository.write()
        return outcomes
    }

    @Sendable static func settle(each inputs: [Settlement], in connection: any SQLConnection) throws -> [ChargeOutcome]
    {
        var repository = ChargeRepository(connection)
        let records = try repository.find(inputs.map(\.request.orderID))
        let outcomes = zip(inputs, records).map { input, record -> ChargeOutcome in
            guard let record else { return .cancelled }
            let request: ChargeRequest = input.request
            var charge: Charge = record.charge
            if let rejection = record.rejection(of: request) { return rejection }
            guard charge.state == .pending else { return .settled(charge) }
            if input.verdict != .decline {
                repository.enter(
                    charge.amount, charge.currency, of: charge.orderID, ledgerID: input.ledgerID, now: input.now)
            }
            if case .loseResponse(let times) = input.verdict, charge.silences < times {
                charge.silences += 1
                repository.save(charge, token: request.fencingToken, isNew: false, now: input.now)
                return .silent
            }
            charge.state = input.verdict == .decline ? .declined : .approved
            repository.save(charge, token: request.fencingToken, isNew: false, now: input.now)
            repository.usedCards.append(request.cardTokenDigest)
            return .settled(charge)
        }
        try repository.write()
        return outcomes
    }

    @Sendable static func refund(each inputs: [Refund], in connection: any SQLConnection) throws -> [ChargeOutcome] {
        var repository = ChargeRepository(connection)
        let records = try repository.find(inputs.map(\.orderID))
        let charged = try repository.charged(
            records.compactMap { $0?.charge.mayHoldMoney == true ? $0?.charge.orderID : nil })
        let outcomes = zip(inputs, records).map { input, record -> ChargeOutcome in
            guard let record else {
                let tombstone = Charge(
                    orderID: input.orderID, state: .cancelled, amount: .zero, currency: Money.currency, lastFour: "",
                    cardFingerprint: "", silences: 0)
                repository.save(tombstone, token: input.token, isNew: true, now: input.now)
                return .settled(tombstone)
            }
            if record.token > input.token { return .superseded(by: record.token) }
            var charge = record.charge
            if let taken = charged[input.orderID] {
                let amount = Money(-taken.amount.minorUnits)
                repository.enter(amount, taken.currency, of: input.orderID, ledgerID: input.ledgerID, now: input.now)
                charge.state = .refunded
            } else if charge.mayHoldMoney {
                charge.state = .cancelled
            }
            repository.save(charge, token: input.token, isNew: false, now: input.now)
            return .settled(charge)
        }
        try repository.write()
        return outcomes
    }
}

extension Charge {
    fileprivate var mayHoldMoney: Bool { state == .pending || state == .approved }
}
