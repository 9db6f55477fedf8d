import ApusApp
import ApusPrimitives

/// Checks that the counters of each product agree with its reservations, while the shop runs.
///
/// A round reads one page of products, one page of reservations and those of the open orders. If a product's `sold` differs from
/// the scan's sum, as after a refund, the scan starts again. Only if it still differs are all pages read from one snapshot,
/// and only that result is reported.
struct StockAuditor: Sendable {
    /// The number of rounds between two scans, for each round that a scan takes.
    private static let restRounds: Int = 20

    private struct State: Sendable {
        var scan: SoldUnitsScan?
        var roundsUntilScan: Int = 0
        var productCursor: String = ""
        /// The products that differed from the previous scan.
        var suspects: Set<String> = []
        /// The differences that one snapshot has confirmed.
        var confirmed: AuditExcerpt.Quantities = [:]
        /// The products with findings, which every round checks again.
        var failing: [String] = []
    }

    let database: any SQLDatabase
    var linesPerRound: Int = 4096
    var productsPerRound: Int = 250
    private let state: Locked<State> = Locked(State())

    /// Runs one round. All orders before the ID `mark` should have ended; a wrong mark only costs time.
    func findings(settledBefore mark: String) async throws -> [Discrepancy] {
        guard Identifiers.isRecordID(mark) else { throw FieldErrors.fail("mark", "must be an identifier") }
        let known = state.withLock { $0 }
        let (next, findings) = try await database.read { connection in
            var next = known
            let findings = try self.round(&next, mark: mark, connection)
            return (next, findings)
        }
        state.withLock { $0 = next }
        return findings
    }

    private func round(_ state: inout State, mark: String, _ connection: any SQLConnection) throws -> [Discrepancy] {
        var products = try AuditExcerpt.products(
            "WHERE id > \(state.productCursor) ORDER BY id LIMIT \(productsPerRound)", in: connection)
        let nextCursor = products.count < productsPerRound ? "" : products[products.count - 1].id
        let watched = state.suspects.union(state.failing).subtracting(products.map(\.id))
        if !watched.isEmpty { products += try AuditExcerpt.products("WHERE id IN (\(list: watched))", in: connection) }
        // The cursor advances only after the comparison, so restarted scans cannot keep skipping the same products.
        if try compareSold(of: products, &state, mark: mark, connection) { state.productCursor = nextCursor }

        let held = try AuditExcerpt.Quantities(
            rows: connection.query(
                """
                SELECT product_id, CAST(SUM(quantity) AS BIGINT) FROM reservation_lines
                WHERE order_id IN (SELECT order_id FROM reservations WHERE state = 'held') GROUP BY product_id
                """))
        var findings: [Discrepancy] = []
        state.failing = []
        for product in products.sorted(by: { $0.id < $1.id }) where findings.count < LiveAuditor.maxFindings {
            let found = product.discrepancies(
                held: held[product.id] ?? 0, committed: state.confirmed[product.id].map(product.sold.subtracting))
            if !found.isEmpty { state.failing.append(product.id) }
            findings += found
        }
        return findings
    }

    /// Advances the scan, and updates the suspects and the confirmed differences. Returns false if the scan is still behind.
    private func compareSold(
        of products: [AuditExcerpt.Product], _ state: inout State, mark: String, _ connection: any SQLConnection
    ) throws -> Bool {
        var isExact = state.scan == nil
        if isExact { state.roundsUntilScan = Self.restRounds }
        var scan = try state.scan ?? SoldUnitsScan(connection)
        guard try scan.advance(to: mark, pageSize: linesPerRound, connection) else {
            state.scan = scan
            state.roundsUntilScan += Self.restRounds
            return false
        }
        var differences = try scan.differences(of: products, connection)
        if !isExact,
            state.suspects.contains(where: { differences[$0] != nil && differences[$0] != state.confirmed[$0] })
        {
            scan = try SoldUnitsScan(connection)
            while !isExact { isExact = try scan.advance(to: mark, pageSize: linesPerRound, connection) }
            differences = try scan.differences(of: products, connection)
        }
        state.suspects = []
        for id in products.map(\.id) where differences[id] != state.confirmed[id] {
            if isExact || differences[id] == nil {
                state.confirmed[id] = differences[id]
            } else {
                state.suspects.insert(id)
            }
        }
        state.roundsUntilScan -= 1
        state.scan = state.suspects.isEmpty && state.roundsUntilScan > 0 ? scan : nil
        return true
    }
}
