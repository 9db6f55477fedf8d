import ApusApp
import ApusCoordination
import ApusSecurity

/// The operations on the orders of one database, independent of HTTP.
final class OrderService: Sendable {
    let store: OrderStore
    let open: OpenOrders
    let sagaSteps: OrderSteps
    let coordinator: SagaCoordinator
    let saga: Saga<OrderSagaState>
    private let starter: SagaStarter<OrderSagaState, OrderStore.NewOrder, OrderStore.Obstacle>
    let fingerprint: CardFingerprint
    let clock: WallClock
    let settings: @Sendable () -> OrderSettings

    init(steps: OrderSteps, config: ConfigCenter, retention: Duration?, in app: ComponentContext) {
        sagaSteps = steps
        store = steps.store
        clock = steps.clock
        fingerprint = CardFingerprint(key: app.key)
        settings = OrderSettings.reader(of: config)
        var limits = SagaCoordinator.Settings()
        // Sagas are kept longer than `retention`, because `OrderRetention` must first check each against its order.
        limits.retention = Self.sagaRetention + (retention ?? .zero)
        limits.maxConcurrent = settings().maxRunning
        coordinator = SagaCoordinator(
            database: steps.store.database, owner: app.sagaOwner, settings: limits,
            wallClock: { steps.clock.milliseconds }, logger: app.logger)
        saga = OrderSaga.definition(steps)
        coordinator.register(saga)
        app.partition?.admit(sagasOf: coordinator) { OrderSagaState.userID(in: $1) }
        self.open = OpenOrders(store: steps.store, concurrency: limits.maxConcurrent)
        coordinator.onEnd(open.ended)
        starter = coordinator.batchedStart(saga, key: { $0.order.userID }, OrderStore.accept)
        coordinator.onResolve { try Self.endOrder($1, resolving: $0, at: steps.clock.milliseconds, in: $2) }
    }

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

    /// How long the steps of a finished order remain visible.
    private static let sagaRetention: Duration = .seconds(90 * 86_400)
    /// The maximum number of attempts of a request that conflicts with concurrent requests of the same user.
    private static let maxRounds = 8

    /// Accepts an order for what is in the user's cart now. Its saga runs on after this returns.
    ///
    /// - Parameter card: may be nil if the total is 0.
    /// - Parameter key: makes a repetition of the same request return the same order.
    /// - Parameter condition: with one, the cart is taken before the order exists.
    /// - Throws: `Problem`: 409 `cart-changed`; 502; 422 for an empty cart or a key that was used with another card; those of `BuyerLimits`; 503.
    func place(
        user: String, card: CardNumber?, to address: Address?, key: IdempotencyKey?, if condition: CartCondition? = nil
    ) async throws
        -> Placement
    {
        let attempt = key.map { OrderStore.Attempt(key: $0, fingerprint: fingerprint(card, address)) }
        do {
            for _ in 0..<Self.maxRounds {
                let placed = try await coordinator.withCapacity(maxWait: open.maxAdmissionWait) {
                    try await placeOnce(user, card, address, attempt, condition)
                }
                if let placed { return placed }
            }
        } catch {
            return try await placeAgain(attempt, of: user, after: error)
        }
        return try await placeAgain(attempt, of: user, after: Self.cartKeepsChanging)
    }

    private static let cartKeepsChanging: any Error = Problem.unavailable(
        "Your cart keeps changing.", policy: "order.cart", retryAfter: .seconds(1))

    private static let cardIsMissing: any Error = FieldErrors.fail("card_number", "is required unless the total is 0")

    // The rare paths are not inlined, because their values would enlarge the async frame of every order.

    /// Returns the existing order for a retry that was rejected, usually because that order has emptied the cart.
    @inline(never)
    private func placeAgain(_ attempt: OrderStore.Attempt?, of user: String, after error: any Error) async throws
        -> Placement
    {
        guard error is Problem, let attempt, let found = try await store.order(of: user, key: attempt.key) else {
            throw error
        }
        return try await repeated(found.order, found.fingerprint, attempt)
    }

    /// Returns nil if the cart has to be read again.
    private func placeOnce(
        _ user: String, _ card: CardNumber?, _ address: Address?, _ attempt: OrderStore.Attempt?,
        _ condition: CartCondition?
    ) async throws -> Placement? {
        let settings = settings()
        if !settings.isAccepting || !open.isKnownToBeShorter(than: settings.maxPending) {
            try await checkCapacity(settings)
        }
        let cart: CartAPI.CartResponse
        do {
            cart = try await sagaSteps.carts.call(CartRPC.get, user)
        } catch { throw Self.notTaken(after: error, of: "cart") }
        if condition != nil || cart.lines.isEmpty || !cart.isSound {
            try await check(cart, of: user, against: condition)
        }
        var token: String = ""
        if cart.total > .zero {
            guard let card else { throw Self.cardIsMissing }
            do {
                token = try await sagaSteps.payments.call(PaymentRPC.tokenize, .init(cardNumber: card.digits)).cardToken
            } catch { throw Self.notTaken(after: error, of: "payment") }
        }
        let order = Order(
            id: Identifiers.next(at: clock), userID: user, status: .pending, total: cart.total.minorUnits,
            currency: Money.currency, lines: cart.orderLines, createdAt: clock.milliseconds)
        let state = OrderSagaState(order, cartVersion: cart.version, cardToken: token)
        let place = try await nextPlace()
        let new = OrderStore.NewOrder(
            order: order, attempt: attempt, limits: settings.limits, place: place, address: address)
        guard condition == nil else { return try await acceptAfterCheckOut(new, state) }
        // The saga may end right after the commit, so remember the order first. If it is not stored, nobody has its ID.
        if place == nil, address == nil { open.remember(order) }
        if let obstacle = try await starter(id: order.id, state: state, new) {
            return try await resolve(obstacle, attempt)
        }
        open.accepted()
        if place != nil { await checkOutEarly(state) }
        return Placement(order: order, isNew: true, place: place)
    }

    @inline(never)
    private func check(_ cart: CartAPI.CartResponse, of user: String, against condition: CartCondition?) async throws {
        let rejection = condition?.rejection(of: cart)
        guard rejection == nil, !cart.lines.isEmpty else {
            // A concurrent duplicate of this request may have taken the cart and still be a draft.
            if let draft = try await store.database.read({ try OrderDraft.find(of: user, in: $0) }) {
                try await settle(draft)
            }
            throw rejection ?? Problem("empty-cart", status: 422, title: "Empty Cart", detail: "The cart is empty.")
        }
        guard cart.isSound else { throw Problem.badGateway("The cart's prices do not add up to its total.") }
    }

    @inline(never)
    private func acceptAfterCheckOut(_ new: OrderStore.NewOrder, _ state: OrderSagaState) async throws -> Placement? {
        let draft = OrderDraft(
            order: new.order, state: state, key: new.attempt?.key.text, fingerprint: new.attempt?.fingerprint ?? [],
            hasAddress: new.address != nil)
        let obstacle = try await store.database.transaction { connection -> OrderStore.Obstacle? in
            if let obstacle = try OrderStore.obstacles(to: [new], in: connection)[0] { return obstacle }
            try draft.insert(in: connection)
            try OrderStore.insertAddresses(of: [new], in: connection)
            return nil
        }
        if let obstacle { return try await resolve(obstacle, new.attempt) }
        try await settle(draft)
        guard try await store.order(new.order.id) != nil else { return nil }
        let place = try await store.firstPlace(of: new.order.id)
        return Placement(order: new.order, isNew: true, place: place)
    }

    @inline(never)
    private func resolve(_ obstacle: OrderStore.Obstacle, _ attempt: OrderStore.Attempt?) async throws -> Placement? {
        switch obstacle {
        case .exists(let found, let fingerprint): return try await repeated(found, fingerprint, attempt)
        case .rejected(let problem): throw problem
        case .draft(let draft):
            try await settle(draft)
            return nil
        }
    }

    /// Returns nil if a new order would start immediately, even if others wait for a retry or for stock.
    func nextPlace() async throws -> QueueEstimate.Place? {
        coordinator.isSaturated ? try await open.queue().nextPlace : nil
    }

    /// Takes the cart of a queued order now, because a later change would cancel the order. The saga handles errors.
    @inline(never)
    private func checkOutEarly(_ state: OrderSagaState) async {
        try? await Deadline.within(.seconds(1)) { try await sagaSteps.checkOut(state) }
    }

    private func repeated(_ order: Order, _ fingerprint: [UInt8], _ attempt: OrderStore.Attempt?) async throws
        -> Placement
    {
        guard let attempt, Secrets.equal(fingerprint, attempt.fingerprint) else {
            throw Problem.idempotencyKeyReuse(with: "another card or address")
        }
        return Placement(order: order, isNew: false, place: try await store.firstPlace(of: order.id))
    }

    /// Converts a failure of `service` into `order-not-taken`. Nothing is stored yet, so the outcome is not in doubt.
    @inline(never)
    private static func notTaken(after error: any Error, of service: String) -> any Error {
        guard let problem = error as? Problem, problem.status >= 500 || problem.status == 429 else { return error }
        var rejection = Problem(
            "order-not-taken", status: 503, title: "Order Not Taken",
            detail: "The order was not placed and nothing was charged, because a required service is unavailable. "
                + "Retry with the same Idempotency-Key.")
        // The service that failed may be a dependency of the one that was called.
        rejection.failedService = problem.failedService ?? service
        rejection.extensions["policy"] = problem.extensions["policy"]
        rejection.headers[ServiceResponse.failedServiceHeader] = problem.headers[ServiceResponse.failedServiceHeader]
        return rejection.retrying(after: problem.retryAfter ?? .seconds(1))
    }

    @inline(never)
    private func checkCapacity(_ settings: OrderSettings) async throws {
        guard settings.isAccepting else {
            throw Problem.unavailable(
                "New orders are not accepted at the moment.", policy: "order.accepting", retryAfter: .seconds(30))
        }
        guard try await open.queue().length >= settings.maxPending else { return }
        let queue = try await open.queue(isFull: true)
        guard queue.length >= settings.maxPending else { return }
        // Retry when half of the queue is free: soon enough to keep it busy, and late enough to be accepted.
        let wait = queue.time(for: queue.length - settings.maxPending / 2)
        throw Problem.unavailable(
            "The limit of \(settings.maxPending) open orders is reached.", policy: "order.max_pending",
            retryAfter: min(max(wait, .seconds(1)), .seconds(60)))
    }
}
