import ApusApp
import ApusCache
import ApusObservability
import ApusSecurity

/// The way of an order, in the sequence of this file:
///
/// 1. `POST /orders` reads the cart, and exchanges the card for a token.
/// 2. One commit stores the order, its saga and the event `placed`. The request then has its response.
/// 3. The saga takes the cart, reserves the goods, charges the card and sells the goods, or undoes what it has done.
/// 4. The saga's last commit confirms or cancels the order, and publishes that.
///
/// The `Mailer` sends a mail for each of the two events.
final class OrderService: Sendable {
    let app: ComponentContext
    let settings: OrderSettings
    let store: OrderStore
    let saga: SagaHandle<OrderSagaState>
    let open: OpenOrders
    /// The orders that were accepted a moment ago, by ID. Their buyers ask for the outcome next, which then needs no query.
    let justAccepted: LocalCache<String, Order>
    let carts: Peer
    let inventory: Peer
    let payments: Peer
    private let start: BatchedSagaStart<OrderSagaState, OrderStore.NewOrder>
    private let fingerprint: CardFingerprint

    var clock: WallClock { app.clock }

    init(in app: ComponentContext) throws {
        self.app = app
        settings = OrderSettings(in: app)
        store = OrderStore(database: app.database, partition: app.partition)
        carts = app.peer(Carts.self)
        inventory = app.peer(Inventory.self)
        payments = app.peer(Payments.self)
        fingerprint = CardFingerprint(key: app.key)
        justAccepted = LocalCache(maxWeight: 4_096, time: app.time)
        app.configureSagas(
            maxConcurrent: settings.maxRunning, overdueSeconds: settings.overdueSeconds,
            retention: try app.dependency(ShopSettings.dependency).retention ?? .seconds(90 * 86_400))
        // No ID of an order is used twice, so it is kept for as short as the platform allows.
        app.sagaIDRetention = .seconds(90 * 86_400)
        saga = Self.declareSaga(in: app, carts: carts, inventory: inventory, payments: payments)
        start = saga.batchedStart(key: { $0.order.userID }) { try Self.accept($0, in: $1) }
        self.open = OpenOrders(store: store, maxRunning: settings.maxRunning, time: app.time)
        saga.coordinator.onEnd { [open] _ in open.ended() }
    }

    // MARK: 1. The request

    struct Placement: Sendable {
        let order: Order
        /// False if the idempotency key already had this order.
        let isNew: Bool
        /// Its queue position when it was accepted, or nil if it was not queued.
        let place: QueueEstimate.Place?

        /// The response to `POST /orders`: the order as it was accepted. A repetition gets the same, byte for byte.
        var response: OrderAPI.OrderResponse {
            var accepted: Order = order
            accepted.status = .pending
            return OrderAPI.OrderResponse(OrderRecord(order: accepted), queue: place)
        }
    }

    /// The maximum number of attempts of a request that conflicts with concurrent requests of the same user.
    private static let maxRounds: Int = 8

    /// - Parameter shared: the orders of all sites, which choose the site that calls `place`; nil for a standalone shop.
    func exposePlacing(through shared: (any SharedOrders)?) {
        app.expose(OrderRPC.place, to: .buyers(.orders)) { [self] request in
            let user: String = try Caller.current.user
            let key: IdempotencyKey? = try request.key.map { try IdempotencyKey(header: $0) }
            let card: CardNumber? = try request.cardNumber.map { try CardNumber($0, field: "card_number") }
            let address: Address? = try request.address?.validated()
            let condition = CartCondition(
                tags: try CartTag.parse(ifMatch: request.ifMatch.map { [$0] } ?? []), total: request.expectedTotal)
            let placed: Placement =
                if let shared {
                    try await shared.place(user: user, card: card, to: address, key: key, if: condition)
                } else {
                    try await place(user: user, card: card, to: address, key: key, if: condition)
                }
            return Reply(
                placed.response, status: placed.isNew ? .created : .ok,
                headers: ["Location": "/orders/\(placed.order.id)"])
        }
    }

    /// Accepts an order for what is in the user's cart now. Its saga runs on after this returns.
    ///
    /// - Parameters:
    ///   - card: may be nil if the total is 0.
    ///   - key: makes a repetition of the same request return the same order. It is stored with the order, so it never expires.
    ///   - condition: with one, the cart is taken before the order exists; see `OrderDraft`.
    /// - Throws: `Problem`: 409 `cart-changed`; 422 for an empty cart or a key that was used with another card; those of
    ///   `BuyerLimits`; 502; 503.
    func place(
        user: String, card: CardNumber?, to address: Address?, key: IdempotencyKey?, if condition: CartCondition? = nil
    ) async throws -> Placement {
        let attempt: OrderStore.Attempt? = key.map { .init(key: $0, fingerprint: fingerprint(card, address)) }
        do {
            for _ in 0..<Self.maxRounds {
                let placed: Placement? = try await saga.withCapacity(maxWait: open.maxAdmissionWait) {
                    try await placeOnce(user: user, card: card, to: address, attempt: attempt, if: condition)
                }
                if let placed { return placed }
            }
            throw Problem.unavailable("Your cart keeps changing.", policy: "order.cart", retryAfter: .seconds(1))
        } catch let problem as Problem {
            // A repetition is usually rejected, because its order has emptied the cart.
            guard let key, let earlier = try await store.order(of: user, key: key) else { throw problem }
            return try await repetition(of: earlier.order, fingerprint: earlier.fingerprint, by: attempt)
        }
    }

    /// Returns nil if the cart has to be read again.
    private func placeOnce(
        user: String, card: CardNumber?, to address: Address?, attempt: OrderStore.Attempt?,
        if condition: CartCondition?
    ) async throws -> Placement? {
        try await checkHasRoom()
        let cart: CartAPI.CartResponse = try await carts.callBeforeOrder(CartRPC.get, Buyer(userID: user))
        try await check(cart, of: user, against: condition)
        var token: String = ""
        if cart.total > .zero {
            guard let card else { throw FieldErrors.fail("card_number", "is required unless the total is 0") }
            token = try await payments.callBeforeOrder(PaymentRPC.tokenize, .init(userID: user, number: card.digits))
        }
        let order = Order(
            id: Identifiers.next(at: clock), userID: user, status: .pending, total: cart.total.minorUnits,
            currency: Money.currency, lines: cart.orderLines, createdAt: clock.milliseconds)
        let state = OrderSagaState(order, cartVersion: cart.version, cardToken: token)
        let new = OrderStore.NewOrder(
            order: order, attempt: attempt, limits: settings.limits, place: try await nextPlace(), address: address)
        do {
            return try await condition == nil ? startSaga(of: new, state) : placeThroughDraft(new, state)
        } catch OrderStore.Obstacle.exists(let earlier, let fingerprint) {
            return try await repetition(of: earlier, fingerprint: fingerprint, by: attempt)
        } catch OrderStore.Obstacle.limited(let problem) {
            throw problem
        } catch OrderStore.Obstacle.draft(let draft) {
            try await settle(draft)
            return nil
        }
    }

    private func check(_ cart: CartAPI.CartResponse, of user: String, against condition: CartCondition?) async throws {
        let rejection: Problem? = condition?.rejection(of: cart)
        guard rejection == nil, !cart.lines.isEmpty else {
            // A concurrent duplicate of this request may have taken the cart, and still be a draft.
            try await settleDraft(of: user)
            throw rejection ?? Problem("empty-cart", status: 422, title: "Empty Cart", detail: "The cart is empty.")
        }
        guard cart.isSound else { throw Problem.badGateway("The cart's prices do not add up to its total.") }
    }

    private func repetition(of order: Order, fingerprint: [UInt8], by attempt: OrderStore.Attempt?) async throws
        -> Placement
    {
        guard let attempt, Secrets.equal(fingerprint, attempt.fingerprint) else {
            throw Problem.idempotencyKeyReuse(with: "another card or address")
        }
        return Placement(order: order, isNew: false, place: try await store.firstPlace(of: order.id))
    }

    // MARK: 2. The first commit

    /// - Throws: `OrderStore.Obstacle`.
    private func startSaga(of new: OrderStore.NewOrder, _ state: OrderSagaState) async throws -> Placement {
        try await start(id: new.order.id, state, with: new)
        open.accepted()
        if new.place != nil {
            // A change of the cart would cancel a queued order, so take the cart now. After a failure, the saga does that.
            _ = try? await Deadline.within(.seconds(1), on: app.time) { [carts] in
                try await carts.call(CartRPC.checkOutEarly, state.checkout)
            }
        } else if new.address == nil {
            justAccepted.set(new.order, for: new.order.id, ttl: .seconds(2))
        }
        return Placement(order: new.order, isNew: true, place: new.place)
    }

    /// Stores the orders that have no obstacle, in the transaction that stores their sagas. Each is of another buyer.
    static func accept(_ orders: [OrderStore.NewOrder], in sql: any SQLConnection) throws -> [OrderStore.Obstacle?] {
        let obstacles: [OrderStore.Obstacle?] = try OrderStore.obstacles(to: orders, in: sql)
        try insert(zip(orders, obstacles).compactMap { $1 == nil ? $0 : nil }, in: sql)
        return obstacles
    }

    static func insert(_ orders: [OrderStore.NewOrder], in sql: any SQLConnection) throws {
        try OrderStore.insert(orders, in: sql)
        try publish(orders.map(OrderEvent.init(placing:)), in: sql)
    }

    // MARK: 3. The saga

    /// Tolerates errors for about half a minute. A peer that is down costs no attempts until the step's deadline.
    private static let retry: RetryPolicy = RetryPolicy(
        maxAttempts: 8, baseDelay: .milliseconds(200), multiplier: 2, maxDelay: .seconds(10), jitter: .full)

    /// Declares the saga, whose names are stored, and shown to buyers.
    ///
    /// Each peer recognizes a repeated step by the order's ID, and rejects one that arrives after its undo. The detail of a
    /// rejection becomes the order's `reason`.
    private static func declareSaga(in app: ComponentContext, carts: Peer, inventory: Peer, payments: Peer)
        -> SagaHandle<OrderSagaState>
    {
        let deadline: Duration = .seconds(120)
        let steps: [SagaStep<OrderSagaState>] = [
            .call(carts, CartRPC.checkOut, named: "create", retry: retry, deadline: deadline) { $0.checkout },
            // Its confirm runs after the charge, and sells the goods.
            .tcc(
                inventory, InventoryRPC.reserve, named: "reserve", confirmName: "confirm", retry: retry,
                deadline: deadline
            ) { $0.goods },
            .call(payments, PaymentRPC.charge, named: "charge", retry: retry, deadline: deadline) { $0.payment },
        ]
        return app.saga(
            "order", of: OrderSagaState.self, checkpoints: .decisions, steps: steps,
            endedEach: { [clock = app.clock] sagas, sql in
                try end(sagas.map { ending(of: $0, at: clock.milliseconds) }, in: sql)
            })
    }

    // MARK: 4. The last commit

    private static func ending(of saga: EndedSaga<OrderSagaState>, at now: Int64) -> OrderStore.Ending {
        var ending = OrderStore.Ending(id: saga.state.orderID, status: .confirmed, time: now, trace: saga.trace)
        guard saga.status.phase == .compensated else { return ending }
        ending.status = .cancelled
        ending.reason = saga.status.rejection ?? "We could not process your order in time. Please order again."
        if saga.status.failedStep == "charge", let charge = saga.status.steps.first(where: { $0.name == "charge" }) {
            // An outage of the payment service ends the step at its deadline instead, and says nothing about the buyer.
            ending.isUnpaid = saga.status.rejection != nil || charge.attempts == retry.maxAttempts
        }
        return ending
    }

    /// Confirms or cancels orders, in the transaction that stores the ends of their sagas.
    static func end(_ endings: [OrderStore.Ending], in sql: any SQLConnection) throws {
        try publish(OrderStore.end(endings, in: sql), in: sql)
    }

    /// Publishes events if the transaction commits. Each causes a mail, and those of one order stay in sequence.
    static func publish(_ events: [OrderEvent], in sql: any SQLConnection) throws {
        try sql.publish(OrderEvent.event, each: events, key: \.orderID, id: \.id, trace: \.trace)
    }
}

extension Peer {
    /// Calls a method while nothing of the order is stored, so that a failure leaves no doubt about the outcome.
    ///
    /// - Throws: `Problem` 503 `order-not-taken` if the peer is unavailable.
    fileprivate func callBeforeOrder<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws
        -> Output
    {
        do {
            return try await call(method, input)
        } catch let problem as Problem where problem.status >= 500 || problem.status == 429 {
            var rejection = Problem(
                "order-not-taken", status: 503, title: "Order Not Taken",
                detail: "The order was not placed and nothing was charged, because a required service is unavailable. "
                    + "Retry with the same Idempotency-Key.")
            // The service that failed may be a dependency of the one that was called.
            rejection.failedService = problem.failedService ?? name
            rejection.extensions["policy"] = problem.extensions["policy"]
            let header: String = ServiceResponse.failedServiceHeader
            rejection.headers[header] = problem.headers[header]
            throw rejection.retrying(after: problem.retryAfter ?? .seconds(1))
        }
    }
}
