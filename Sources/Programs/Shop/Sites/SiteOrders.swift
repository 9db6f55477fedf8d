import ApusApp
import ApusCache
import ApusChannels
import ApusPrimitives
import ApusSites

/// A site's order service. It forwards an order to its customer's home site, and reads remote orders from copies.
struct SiteOrders: SharedOrders {
    struct Request: Codable, Sendable, UserKeyed {
        let user: String
        /// Empty for an order without a card.
        let card: String
        let key: String?
        /// The cart at the site that the customer called, or empty if that is this site.
        var cart: [UInt8] = []
        var condition: CartCondition?
        var address: Address?

        var userKey: String { user }
    }

    struct Reply: Codable, Sendable {
        let copy: OrderCopy
        let isNew: Bool
        let place: QueueEstimate.Place?
    }

    struct Losses: Codable, Sendable {
        /// False until the order service has caught up.
        var areKnown = false
        /// By product, the units of this site's orders that only other sites still had.
        var pieces = AuditExcerpt.Quantities()
        /// Orders that are pending in a backup but confirmed elsewhere. Each will reserve again, or add to `pieces`.
        var reruns: [String] = []
    }

    static let placeMethod = RPCMethod<Request, Reply>("shop.SiteOrders.Place")
    static let lostMethod = RPCMethod<NoContent, Losses>("shop.SiteOrders.Lost", .idempotent)

    let service: OrderService
    let copies: OrderCopies
    let replica: SiteReplica
    let logger: Logger
    let stockIsKnown = Signal<Void>()
    let partition: Partition?
    let runs: ComponentRuns
    /// This component, in the partition of any buyer.
    let owners: Peer
    private let carts: Peer
    private let users: Peer
    private let homes: LocalCache<String, String> = LocalCache(maxWeight: 100_000)

    var site: LocalSite { replica.site }

    init(_ app: ComponentContext, at site: LocalSite, service: OrderService) {
        self.service = service
        logger = app.logger
        runs = app.runs
        owners = app.optionalPeer(Orders.self)
        carts = app.optionalPeer(Carts.self)
        users = app.optionalPeer(Users.self)
        partition = app.partition
        copies = OrderCopies(app, at: site)
        replica = SiteReplica(
            copies.store, id: app.part.replicaID, at: site, logger: logger, load: { try await service.load() }
        ) {
            [stock = app.optionalPeer(Inventory.self), copies, stockIsKnown] in
            // Until it is ready, the inventory may count units that were sold after a backup.
            if !site.others.isEmpty {
                let state = ShopPart.inventory.replicaID.state
                let inventory = try await stock.call(state, NoContent(), at: .partition(1))
                guard inventory.isReady else { throw site.notCaughtUp }
            }
            stockIsKnown.send()
            // Reruns go first: new orders would wait for their units while occupying the slots that the reruns need.
            guard try await copies.reruns().isEmpty else { throw site.notCaughtUp }
        }
    }

    /// - Throws: as `OrderService.place`; `Problem` 503 if the home site does not respond.
    func place(
        user: String, card: CardNumber?, to address: Address?, key: IdempotencyKey?, if condition: CartCondition?
    ) async throws -> OrderService.Placement {
        var request = Request(
            user: user, card: card?.digits ?? "", key: key?.text, condition: condition, address: address)
        guard let other = try await destination(of: request, key: key) else {
            return try await take(request).placement
        }
        request.cart = try await carts.call(SiteCarts.pack, Buyer(userID: user))
        // The rest needs none of the partition's rows, and a slow site must not delay a resharding.
        PartitionPass.current?.end()
        let reply: Reply
        do {
            reply = try await site.network.call(Self.placeMethod, request, at: other)
        } catch let problem as Problem where problem.status < 500 || problem.extensions["policy"]?.isOfOrders == true {
            throw problem
        } catch {
            try Task.checkCancellation()
            throw Problem(
                "home-site-unavailable", status: 503, title: "Home Site Unavailable",
                detail:
                    "The site \(other), which takes your orders, has not confirmed this one, and may have taken it. "
                    + "Retry with the same Idempotency-Key."
            ).retrying(after: .seconds(1)).caused(by: SiteNetwork.otherSiteService)
        }
        try await copies.publish(reply.copy)
        return reply.placement
    }

    /// Takes the order here, unless a site is known to have taken it.
    func take(_ request: Request) async throws -> Reply {
        try await replica.admit()
        defer { site.activity.record() }
        let key = request.key.flatMap(IdempotencyKey.init)
        let card: CardNumber? = CardNumber(request.card)
        guard Identifiers.isRecordID(request.user), card != nil || request.card.isEmpty, key?.text == request.key else {
            throw Problem.badRequest("The user, the card or the key is malformed.")
        }
        if let key, let copy = try await attempt(of: request.user, key: key).copy {
            return Reply(copy: copy, isNew: false, place: nil)
        }
        // The audit and the mails need the account.
        _ = try await home(of: request.user)
        if !request.cart.isEmpty {
            _ = try await carts.call(SiteCarts.merge, SiteCarts.Packed(userID: request.user, counters: request.cart))
        }
        var placement: OrderService.Placement
        do {
            placement = try await service.place(
                user: request.user, card: card, to: request.address, key: key, if: request.condition)
        } catch let problem as Problem
            where ["empty-cart", "cart-changed"].contains(problem.slug) && !site.reachable.isEmpty
        {
            // The cart may have been changed at another site a moment ago.
            _ = try await carts.call(ShopPart.cart.replicaID.catchUp)
            placement = try await service.place(
                user: request.user, card: card, to: request.address, key: key, if: request.condition)
        }
        return Reply(
            copy: OrderCopy(placement.order, key: request.key, home: site.name), isNew: placement.isNew,
            place: placement.place)
    }

    /// Returns the site that must take the order, or nil for this site. A retry goes to the same site as the original.
    private func destination(of request: Request, key: IdempotencyKey?) async throws -> String? {
        guard let other = site.destination(of: request.user, home: try await home(of: request.user)) else { return nil }
        guard let key else { return other }
        let attempt = try await attempt(of: request.user, key: key)
        guard let copy = attempt.copy else { return attempt.isHere ? nil : other }
        return site.open.contains(copy.home) ? copy.home : nil
    }

    /// Finds the order with this key, here or else as `copy`. Of several, one that was not cancelled is preferred.
    private func attempt(of user: String, key: IdempotencyKey) async throws -> (isHere: Bool, copy: OrderCopy?) {
        let own = try await service.store.order(of: user, key: key)?.order
        if let own, own.status != .cancelled { return (true, nil) }
        let found = try await copies.foreign(
            of: user, where: "idempotency_key = \(key.text)", limit: site.others.count + 1)
        let alive = found.last { $0.stage == .confirmed } ?? found.last { $0.stage == .pending }
        return (own != nil, alive ?? (own == nil ? found.last : nil))
    }

    private func home(of user: String) async throws -> String {
        if let home = homes[user] { return home }
        // All accounts of a shop that is becoming the first site are its own.
        guard let home = try await users.callIfPresent(SiteUsers.homeMethod, user) else { return site.name }
        guard !home.isEmpty else {
            throw site.unavailable("has no copy of this account yet").caused(by: ShopPart.user.rawValue)
        }
        homes.set(home, for: user)
        return home
    }
}

extension SiteOrders.Reply {
    fileprivate var placement: OrderService.Placement { .init(order: copy.order, isNew: isNew, place: place) }
}

extension JSONValue {
    /// Whether this names a policy by which the order service rejects new orders.
    fileprivate var isOfOrders: Bool { if case .string(let name) = self { name.hasPrefix("order.") } else { false } }
}
