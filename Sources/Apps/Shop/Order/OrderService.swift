import ApusRPC
import ApusResilience
import ApusSQL
import ApusSecurity
import ApusTransactions

/// What can be done with the orders of one database, apart from HTTP.
struct OrderService: Sendable {
    let store: OrderStore
    let open: OpenOrders
    let peers: OrderPeers
    let coordinator: SagaCoordinator
    let saga: Saga<OrderSagaState>
    let starter: SagaStarter<OrderSagaState, OrderStore.NewOrder, OrderStore.Obstacle>
    let fingerprint: CardFingerprint
    let clock: WallClock
    let settings: @Sendable () -> OrderSettings
    /// Nil unless `store` is one of several.
    let shards: OrderShards?

    struct Placement: Sendable {
        let order: Order
        /// False when the key had this order already.
        let isNew: Bool
        /// Where it stood when it was accepted, if it had to queue.
        let place: OrderQueue.Place?
    }

    /// How often a request starts again because of concurrent requests of the same user.
    private static let maxRounds = 8

    /// Accepts an order for what is in the user's cart now. Its saga runs on after this returns.
    ///
    /// - Parameter key: makes a repetition of the same request return the same order.
    /// - Parameter condition: with one, the cart is taken before the order exists.
    /// - Throws: `Problem`: 409 `cart-changed`; 502; 422 for an empty cart or a key that was used with another card; those of `BuyerLimits`; 503.
    func place(user: String, card: CardNumber, key: IdempotencyKey?, if condition: CartCondition? = nil) async throws
        -> Placement
    {
        let attempt = key.map { OrderStore.Attempt(key: $0, fingerprint: fingerprint(card)) }
        do {
            for _ in 0..<Self.maxRounds {
                if let placed = try await placeOnce(user, card, attempt, condition) { return placed }
            }
            throw Problem.busy("Your cart keeps changing.", policy: "order.cart", retryAfterSeconds: 1)
        } catch let problem as Problem {
            // A repetition gets its order whatever would keep a new one out; most often, that order has emptied the cart.
            guard let attempt, let found = try await store.order(of: user, key: attempt.key) else { throw problem }
            return try await repeated(found.order, found.fingerprint, attempt)
        }
    }

    /// Returns nil if the cart has to be read again.
    private func placeOnce(
        _ user: String, _ card: CardNumber, _ attempt: OrderStore.Attempt?, _ condition: CartCondition?
    ) async throws -> Placement? {
        let settings = settings()
        try await checkCapacity(settings)
        let cart = try await Self.needing("cart") { try await peers.cart(user) }
        let rejection = condition?.rejection(of: cart)
        guard rejection == nil, !cart.lines.isEmpty else {
            // The first of two equal requests may have taken the cart, and not be an order yet.
            if let draft = try await store.database.read({ try OrderDraft.find(of: user, in: $0) }) {
                try await settle(draft)
            }
            throw rejection
                ?? Problem(
                    "empty-cart", status: 422, title: "Empty Cart", detail: "The cart is empty.")
        }
        guard cart.isSound else { throw Problem.badGateway("The cart's prices do not add up to its total.") }
        let token = try await Self.needing("payment") { try await peers.tokenize(card) }
        return try await accept(
            cart, token, attempt, of: user, within: settings.limits, takingCartFirst: condition != nil)
    }

    private func accept(
        _ cart: CartSnapshot, _ cardToken: String, _ attempt: OrderStore.Attempt?, of user: String,
        within limits: BuyerLimits, takingCartFirst: Bool
    ) async throws -> Placement? {
        let place = try await nextPlace()
        let order = Order(
            id: Identifiers.next(at: clock), userID: user, status: .pending, reason: nil, total: cart.total,
            currency: Money.currency, lines: cart.lines, createdAt: clock.milliseconds)
        let state = OrderSagaState(
            orderID: order.id, userID: user, cartVersion: cart.version,
            lines: cart.lines.map { .init(productID: $0.productID, quantity: $0.quantity) }, total: order.total,
            currency: order.currency, cardToken: cardToken)
        let new = OrderStore.NewOrder(
            order: order, attempt: attempt, limits: limits, slot: try shards?.place(of: user).slot, place: place)
        if takingCartFirst {
            let draft = OrderDraft(
                order: order, state: state, key: attempt?.key.text, fingerprint: attempt?.fingerprint ?? [])
            let obstacle = try await store.database.transaction { connection -> OrderStore.Obstacle? in
                if let obstacle = try OrderStore.obstacles(to: [new], in: connection)[0] { return obstacle }
                try draft.insert(in: connection)
                return nil
            }
            if let obstacle { return try await resolve(obstacle, attempt) }
            try await settle(draft)
            guard try await store.order(order.id) != nil else { return nil }
            return Placement(order: order, isNew: true, place: try await store.firstPlace(of: order.id))
        }
        // Before the commit, because the saga may end before this task continues. Nobody can know the ID of an order that is not stored.
        if place == nil { open.remember(order) }
        let obstacle = try await starter(id: order.id, state: state, new)
        if let obstacle { return try await resolve(obstacle, attempt) }
        open.accepted()
        if place != nil { await takeCartEarly(state) }
        return Placement(order: order, isNew: true, place: place)
    }

    private func resolve(_ obstacle: OrderStore.Obstacle, _ attempt: OrderStore.Attempt?) async throws -> Placement? {
        switch obstacle {
        case .exists(let found, let fingerprint): return try await repeated(found, fingerprint, attempt)
        case .rejected(let problem): throw problem
        case .draft(let draft):
            try await settle(draft)
            return nil
        }
    }

    /// Nil when a new order would begin at once, however many wait for a retry or for stock.
    func nextPlace() async throws -> OrderQueue.Place? {
        coordinator.isSaturated ? try await open.queue().nextPlace : nil
    }

    /// Whoever queues goes on shopping, and a changed cart would cancel the order. The saga repeats the call, and judges the answer.
    private func takeCartEarly(_ state: OrderSagaState) async {
        try? await Deadline.within(.seconds(1)) {
            try await peers.checkOut(state, OrderPeers.Call(fencingToken: 0))
        }
    }

    private func repeated(_ order: Order, _ fingerprint: [UInt8], _ attempt: OrderStore.Attempt?) async throws
        -> Placement
    {
        guard let attempt, Secrets.equal(fingerprint, attempt.fingerprint) else {
            throw Problem(
                "idempotency-key-reuse", status: 422, title: "Idempotency Key Reuse",
                detail: "This Idempotency-Key was already used with another card. Use a new key.")
        }
        return Placement(order: order, isNew: false, place: try await store.firstPlace(of: order.id))
    }

    /// Without an answer of `service` there is no order: nothing is written down yet, so nothing is lost or in doubt.
    private static func needing<Value>(_ service: String, _ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let problem as Problem where problem.status >= 500 || problem.status == 429 {
            var refusal = Problem(
                "order-not-taken", status: 503, title: "Order Not Taken",
                detail: "The order was not placed and nothing was charged, because a required service is unavailable. "
                    + "Retry with the same Idempotency-Key.")
            // It may have been another one behind the one that was asked.
            refusal.failedService = problem.failedService ?? service
            refusal.extensions["policy"] = problem.extensions["policy"]
            refusal.headers[ServiceResponse.failedServiceHeader] = problem.headers[ServiceResponse.failedServiceHeader]
            throw refusal.retrying(after: problem.retryAfter ?? .seconds(1))
        }
    }

    private func checkCapacity(_ settings: OrderSettings) async throws {
        guard settings.isAccepting else {
            throw Problem.unavailable(
                "New orders are not accepted at the moment.", policy: "order.accepting", retryAfter: .seconds(30))
        }
        guard try await open.queue().length >= settings.maxPending else { return }
        let queue = try await open.queue(isFull: true)
        guard queue.length >= settings.maxPending else { return }
        // When half of the queue is free: soon enough to keep it busy, and late enough not to be refused again.
        let wait = queue.time(for: queue.length - settings.maxPending / 2)
        throw Problem.unavailable(
            "The limit of \(settings.maxPending) open orders is reached.", policy: "order.max_pending",
            retryAfter: min(max(wait, .seconds(1)), .seconds(60)))
    }
}
