import ApusApp
import ApusPrimitives
import ApusSQL

/// Checks on one snapshot of the inventory that the counters of each product agree with its reservations.
///
/// What ended orders have bought does not change, so its sum is remembered, and a check reads only the reservations after them.
/// Everything is counted anew before a new finding is believed, and whenever that takes no more than its share of the time.
final class StockAuditor: Sendable {
    /// The pause after a count of everything, and after a short one, in multiples of what it took.
    private static let pauses = (whole: 400, short: 50)
    private static let maxPause = Duration.milliseconds(400)

    private struct Count: Sendable {
        /// `settled` has what was committed for the orders before this ID.
        var mark = ""
        var settled = Books.Quantities()
        var findings: [Discrepancy] = []
        var took = Duration.zero
    }

    private struct State {
        var last = Count()
        var nextShort = ContinuousClock.now
        var nextWhole = ContinuousClock.now
    }

    private let database: any SQLDatabase
    private let state = Locked(State())

    init(database: any SQLDatabase) {
        self.database = database
    }

    /// - Parameter mark: an ID before which all orders have ended. A wrong one costs time, and causes no finding.
    func findings(settledBefore mark: String) async throws -> [Discrepancy] {
        guard Identifiers.isRecordID(mark) else { throw FieldErrors.fail("mark", "must be an identifier") }
        let known = state.withLock { $0 }
        if ContinuousClock.now < known.nextWhole {
            guard ContinuousClock.now >= known.nextShort else { return known.last.findings }
            let count = try await database.read {
                try Self.count(after: known.last, to: max(mark, known.last.mark), $0)
            }
            if Set(count.findings.map(\.subject)).isSubset(of: known.last.findings.map(\.subject)) {
                state.withLock {
                    ($0.last, $0.nextShort) = (count, .now + min(count.took * Self.pauses.short, Self.maxPause))
                }
                return count.findings
            }
        }
        let count = try await database.read { try Self.count(after: Count(), to: mark, $0) }
        state.withLock { ($0.last, $0.nextWhole) = (count, .now + count.took * Self.pauses.whole) }
        return count.findings
    }

    private static func count(after last: Count, to mark: String, _ connection: any SQLConnection) throws -> Count {
        // After every ID. For a range with an open end, PostgreSQL plans to read the whole table.
        let (start, end) = (ContinuousClock.now, "~")
        var (next, committed, held) = (Count(mark: mark, settled: last.settled), last.settled, Books.Quantities())
        for row in try connection.query(
            """
            SELECT product_id, CAST(SUM(quantity) AS BIGINT),
                CAST(SUM(CASE WHEN reservations.order_id < \(mark) THEN quantity ELSE 0 END) AS BIGINT)
            FROM reservations JOIN reservation_lines USING (order_id)
            WHERE reservations.order_id BETWEEN \(last.mark) AND \(end) AND state = 'committed'
                AND reservation_lines.order_id BETWEEN \(last.mark) AND \(end)
            GROUP BY product_id
            """)
        {
            committed[try row.decode(at: 0), default: 0].add(try row.decode(at: 1))
            next.settled[try row.decode(at: 0), default: 0].add(try row.decode(at: 2))
        }
        for row in try connection.query(
            """
            SELECT product_id, CAST(SUM(quantity) AS BIGINT) FROM reservation_lines
            WHERE order_id IN (SELECT order_id FROM reservations WHERE state = 'held') GROUP BY product_id
            """)
        {
            held[try row.decode(at: 0)] = try row.decode(at: 1, as: Int64.self)
        }
        next.findings = try Books.products(in: connection).flatMap {
            $0.discrepancies(held: held[$0.id] ?? 0, committed: committed[$0.id] ?? 0)
        }
        next.took = start.duration(to: .now)
        return next
    }
}
