import ApusApp

extension OrderAdmin {
    private static let partitionTimeout: Duration = .seconds(5)

    /// Creates the operations of a running shop, which ask the users for buyers.
    init(
        users: Peer, search: @escaping @Sendable (OrderFilter) async throws -> [OrderBatch],
        beginRefund: @escaping @Sendable (Refund.Request) async throws -> Bool,
        whyMissing: @escaping Explanation = { _ in nil }
    ) {
        self.init(
            search: search,
            users: {
                try await users.call(UserRPC.findAll, $0).map { .init(id: $0.id, name: $0.name, email: $0.email) }
            },
            userID: { try await users.call(UserRPC.findByEmail, $0).user?.id }, beginRefund: beginRefund,
            whyMissing: whyMissing)
    }

    /// Serves searches, refunds and the deletion of accounts, each at the buyer's partition.
    static func serving(_ service: OrderService, shared: (any SharedOrders)?, payments: Peer, in app: ComponentContext)
        -> OrderAdmin
    {
        func serve<Input, Output>(
            _ method: RPCMethod<Input, Output>, key: @escaping @Sendable (Input) -> String,
            _ work: @escaping @Sendable (Input) async throws -> Output
        ) -> PartitionedMethod<Input, Output> {
            let keyed = PartitionedMethod(
                method, in: app.partition, service: Orders.name, client: app.client, key: key, work: work)
            app.serve(method) { try await keyed.receive($0) }
            return keyed
        }
        let refund = serve(OrderRPC.refund, key: { $0.order.userID }, service.refund)
        _ = serve(OrderRPC.forget, key: { $0 }) { user in
            try await OrderEraser(store: service.store, shared: shared, payments: payments).forget(user)
            return NoContent()
        }
        app.serve(OrderRPC.search, service.search)
        let (orders, isPartitioned) = (app.optionalPeer(Orders.self), app.partition != nil)
        return OrderAdmin(
            users: app.optionalPeer(Users.self),
            search: { filter in
                guard isPartitioned else { return [try await service.search(filter)] }
                return try await orders.callEach(OrderRPC.search, filter, timeout: partitionTimeout).responses
            }, beginRefund: { try await refund($0) },
            whyMissing: { try await shared?.whyMissing($0) })
    }
}
