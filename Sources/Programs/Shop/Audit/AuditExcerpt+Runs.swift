import ApusApp

/// Reads the sagas and jobs of orders. No other code of the shop looks into the tables of Apus.
extension AuditExcerpt {
    /// The phase of the saga of a row of `orders`, or NULL if that has expired.
    ///
    /// Data that this version has not started yet has the order's ID as that of its saga.
    static let sagaPhase: SQLQuery = """
        COALESCE(
            (SELECT phase FROM apus_sagas WHERE apus_sagas.id = '/' || orders.user_id || '/order/' || orders.id),
            (SELECT phase FROM apus_sagas WHERE apus_sagas.id = orders.id))
        """
    /// 0 if a row of `refunds`, joined with its order, is open although its job has ended or is missing. Otherwise 1.
    static let hasRefundJob: SQLQuery = """
        CASE WHEN refunds.order_id IS NULL OR refunds.ended_at IS NOT NULL THEN 1 ELSE (
            SELECT COUNT(*) FROM apus_workflows WHERE ended_at_ms IS NULL
                AND apus_workflows.id = '/' || orders.user_id || '/refund/' || refunds.order_id) END
        """

    /// Returns a finding for each unfinished saga that has no order in the same database.
    static func checkOpenSagas(_ connection: any SQLConnection) throws -> [Discrepancy] {
        let open: SQLQuery = "SELECT id FROM apus_sagas WHERE ended_at_ms IS NULL AND name = 'order'"
        let ids: [String] = try connection.query(open, as: String.self).map(orderID(ofSaga:)).sorted()
        let orders: [[SQLRow]] = try connection.query(each: ids) { "SELECT 1 FROM orders WHERE id = \($0)" }
        return zip(ids, orders).compactMap {
            $1.isEmpty ? Discrepancy(subject: "saga \($0)", text: "has no order") : nil
        }
    }

    /// Returns the time at which the last saga has ended, in milliseconds since 1970.
    static func lastSagaEnd(_ connection: any SQLConnection) throws -> Int64? {
        try connection.queryValue(
            "SELECT ended_at_ms FROM apus_sagas WHERE ended_at_ms IS NOT NULL ORDER BY ended_at_ms DESC LIMIT 1")
    }

    /// Returns the ends of sagas in their order. Unlike the orders, the sagas have an index for that.
    static func sagaEnds(
        after last: (time: Int64, id: String), upTo time: Int64, limit: Int, _ connection: any SQLConnection
    ) throws -> [(time: Int64, id: String)] {
        try connection.query(
            """
            SELECT ended_at_ms, id FROM apus_sagas WHERE ended_at_ms >= \(last.time) AND ended_at_ms <= \(time)
                AND (ended_at_ms > \(last.time) OR id > \(last.id)) AND name = 'order'
            ORDER BY ended_at_ms, id LIMIT \(limit)
            """
        ).map { (try $0.decode(at: 0), try $0.decode(at: 1)) }
    }

    static func orderID(ofSaga id: String) -> String { String(id.split(separator: "/").last ?? "") }
}
