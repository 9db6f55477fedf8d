import ApusApp
import ApusStock

/// Applies the stock changes that an edit queued in `pending_stock` because its transaction could not make them.
///
/// A command cannot recall units from other partitions, and a `SharedSupply` takes one transaction for each product.
struct PendingStock: Sendable {
    /// Runs `applyAll`, and retries for as long as a partition is unavailable or the site is catching up.
    static let job: JobKind<NoContent> = JobKind(
        "apply-stock-changes",
        retry: RetryPolicy(maxAttempts: .max, baseDelay: .milliseconds(500), maxDelay: .seconds(5)),
        timeout: .seconds(3_600))

    private static let batchSize: Int = 100

    let database: any SQLDatabase
    let recall: StockRecall?
    let shares: (any SharedSupply)?

    static func insertion(of stock: ProductChange.Stock, for id: String) -> SQLQuery {
        let isTotal: Int = if case .set = stock { 1 } else { 0 }
        return """
            INSERT INTO pending_stock (product_id, units, is_total) VALUES (\(id), \(stock.applied(to: 0)), \(isTotal))
            ON CONFLICT (product_id) DO UPDATE SET units = excluded.units, is_total = excluded.is_total
            """
    }

    /// The job has no partition key, so it runs in the partition whose database has the changes.
    static func enqueueJob(in connection: any SQLConnection) throws {
        try job.enqueue(NoContent(), key: "all", in: connection)
    }

    static func deletion(for id: String) -> SQLQuery { "DELETE FROM pending_stock WHERE product_id = \(id)" }

    /// Runs the transaction of an edit with the necessary units recalled. A small edit is in effect when this returns.
    func committing<Value>(_ changes: [ProductChange], _ transaction: () async throws -> Value) async throws -> Value {
        try await shares?.waitUntilSettled(for: nil)
        let recalled = changes.filter { $0.stock?.needsAllUnits == true }.map(\.id)
        // A recall also brings new reports, from which the response takes its counters.
        if recalled.isEmpty { await recall?.refresh() }
        let value = try await withAllUnits(of: recalled, transaction)
        // The edit has been committed, so a failure is left to the job.
        _ = try? await applyBatch(where: "product_id IN (\(list: changes.prefix(Self.batchSize).map(\.id)))")
        await recall?.refresh()
        return value
    }

    func applyAll() async throws {
        try await shares?.waitUntilSettled(for: nil)
        while try await applyBatch(where: "1 = 1") == Self.batchSize {}
    }

    /// Returns the number of changes that it has found.
    private func applyBatch(where condition: SQLQuery) async throws -> Int {
        let ids: [String] = try await database.query(
            "SELECT product_id FROM pending_stock WHERE \(condition) ORDER BY product_id LIMIT \(Self.batchSize)",
            as: String.self)
        guard !ids.isEmpty else { return 0 }
        try await withAllUnits(of: ids) {
            if let shares { return try await shares.applyPending(ids) }
            try await database.transaction { connection in
                try connection.execute(each: CatalogRow.read(ids, connection)) { id, row in
                    InventoryStore.addition(
                        of: row.projected.available - row.product.available + row.writeOff(for: row.pending), to: id)
                }
                try connection.execute(each: ids, Self.deletion)
            }
        }
        return ids.count
    }

    private func withAllUnits<Value>(of ids: [String], _ body: () async throws -> Value) async throws -> Value {
        guard let recall, !ids.isEmpty else { return try await body() }
        return try await recall.withAllUnits(of: Set(ids), body)
    }
}
