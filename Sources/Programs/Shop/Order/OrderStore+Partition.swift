import ApusApp

extension OrderStore {
    static var partitioning: DatabaseSchema.Partitioning {
        var orders = PartitionedTables(
            "orders", id: "id", key: .column("user_id"),
            children: [
                "order_lines": "order_id", "order_places": "order_id", "refunds": "order_id", "apus_sagas": "id",
                "apus_saga_signals": "saga_id",
            ])
        orders.beforeDelete = deleteRefundSagas
        let others: [PartitionedTables] = ["order_drafts", "unpaid_orders", "order_addresses"].map {
            PartitionedTables($0, id: "user_id", key: .column("user_id"))
        }
        return DatabaseSchema.Partitioning(tables: [orders] + others)
    }

    /// Whether the tables may also have incomplete copies of another partition's orders.
    var isMoving: Bool { partition?.isMoving == true }

    /// Returns whether the user's orders belong here at this moment.
    func serves(_ user: String) -> Bool { partition?.serves(user) ?? true }

    /// Keeps the user's orders here until the pass ends. Returns nil for data without partitions.
    ///
    /// - Throws: as `Partition.enter`.
    func pass(for user: String) async throws -> PartitionPass? { try await partition?.enter(user) }

    /// Returns a pass for the buyer of an order, or nil for data without partitions.
    ///
    /// - Throws: `Problem` 404 if the order is not here, 503 if it is moving.
    func pass(forOrder id: String) async throws -> PartitionPass? {
        guard partition != nil else { return nil }
        guard Identifiers.isRecordID(id), let order = try await order(id) else { throw OrderService.unknownOrder }
        do {
            return try await pass(for: order.userID)
        } catch is WrongPartition {
            throw Problem.unavailable(
                "The order is moving to another partition.", policy: "partition", retryAfter: .seconds(1))
        }
    }
}
