import ApusApp
import ApusText

extension OrderAdmin {
    private static let partitionTimeout: Duration = .seconds(5)

    /// Creates the operations of a running shop. They only call peers, so they work in any component.
    init(in app: ComponentContext, whyMissing: @escaping Explanation = { _ in nil }) {
        let orders: Peer = app.optionalPeer(Orders.self)
        let users: Peer = app.optionalPeer(Users.self)
        self.init(
            search: { try await orders.callEach(OrderRPC.search, $0, timeout: Self.partitionTimeout).responses },
            users: {
                try await users.call(UserRPC.findAll, $0).map { .init(id: $0.id, name: $0.name, email: $0.email) }
            },
            userID: { try await users.call(UserRPC.findByEmail, $0).user?.id },
            beginRefund: { try await orders.call(OrderRPC.refund, $0) }, whyMissing: whyMissing)
    }

    func expose(in app: ComponentContext) {
        let merchants: Audience = .merchants(in: app)
        app.expose(OrderAdminRPC.list, to: merchants) { search in
            let values: [String: String?] = [
                "buyer": search.buyer, "status": search.status, "from": search.from, "to": search.to,
                "cursor": search.cursor,
            ]
            var filter = try OrderFilter(query: { values[$0, default: nil] })
            filter.limit = try search.limit?.checked("limit", in: OrderFilter.limits) ?? OrderAPI.defaultPage
            let page: OrderBatch = try await page(filter)
            return OrderAPI.ListResponse(orders: page.records.map { .init($0) }, nextCursor: page.next)
        }
        app.configure(OrderAdminRPC.list, ignoresEmptyParameters: true)
        app.expose(OrderAdminRPC.show, to: merchants) { id in OrderAPI.OrderResponse(try await order(id)) }
        app.expose(OrderAdminRPC.refund, to: merchants) { request in
            let isNew: Bool = try await refund(
                request.id, reason: request.reason, restock: request.restock ?? true, by: Caller.current.user)
            return Reply(OrderAPI.OrderResponse(try await order(request.id)), status: isNew ? .accepted : .ok)
        }
    }
}

extension OrderFilter {
    /// Parses the parameters of a URL, of which an empty one is absent.
    init(query value: (_ name: String) throws -> String?) throws {
        try self.init(parsing: { name in
            // A query turns plus signs into spaces, but e-mail addresses and time zones need them.
            try value(name).map(\.plainCode).flatMap { $0.isEmpty ? nil : $0.replacing(" ", with: "+") }
        })
    }
}
