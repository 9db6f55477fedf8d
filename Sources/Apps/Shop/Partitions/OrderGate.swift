import ApusApp

/// Admits requests that name only an order. They come from outside the partition, so their callers hold no pass.
struct OrderGate: Sendable {
    /// Nil for data without partitions, which admits every order.
    let partition: Partition?

    /// Runs `body` with a pass for the order's buyer.
    ///
    /// - Throws: `Problem` 404 if the order is not in this partition, 503 if it is moving; or the error of `body`.
    func withOrder<Value>(_ id: String, _ body: () async throws -> Value) async throws -> Value {
        guard let database = partition?.database(of: Orders.name) else { return try await body() }
        let pass: PartitionPass? = try await OrderStore(database: database, partition: partition).pass(forOrder: id)
        defer { pass?.end() }
        return try await body()
    }
}
