import ApusApp

/// Acquires the partition pass for requests that name only an order. Their callers are outside the partition.
struct OrderGate: Sendable {
    /// Nil for data without partitions, which admits every order.
    let partition: Partition?

    /// Responds with the result of `body`, which runs with a pass for the order's buyer.
    ///
    /// - Throws: `Problem` 404 if the order is not in this partition, 503 if it is moving; or the error of `body`.
    func respond(for id: String, _ body: () async throws -> some Encodable) async throws -> Response {
        guard let database = partition?.database(of: Orders.name) else { return try Response.json(try await body()) }
        let pass: PartitionPass? = try await OrderStore(database: database, partition: partition).pass(forOrder: id)
        defer { pass?.end() }
        return try Response.json(try await body())
    }
}
