import ApusApp
import Foundation

/// Hands the sagas, refunds and drafts that releases up to 0.3.0 have stored over to `app.saga` and to jobs.
///
/// Each partition does that in one transaction. It treats the copies of an unfinished resharding like any rows, because the
/// results have their buyer's key, by which the resharding replaces or deletes them.
enum ReleasedOrders {
    private struct OpenSaga: Decodable {
        let id: String
        let steps: String
        let status: String
        let reason: String?
    }

    /// The steps of an order in the compact format, with each of the first three marked as "may have run".
    private static let uncertainSteps: String =
        "0;create,195,0,0,,,;reserve,203,0,0,,,;charge,195,0,0,,,;confirm,16,0,0,,,"

    private static let migrations: [SQLMigration] = [
        // An earlier release rejects a database that has an unknown migration in one of its own groups.
        SQLMigration("standard storage", group: "order-sale") { _ in },
        SQLMigration("1 sagas and jobs", group: "order-upgrade") { sql in
            let refunds: SQLQuery = "FROM apus_sagas WHERE name IN ('refund', 'refund-without-restock')"
            try sql.execute("DELETE FROM apus_saga_signals WHERE saga_id IN (SELECT id \(refunds))")
            try sql.execute("DELETE \(refunds)")
            try adaptOpenSagas(in: sql)
            try removeCardDigits(in: sql)
            try addKeysToSagas(in: sql)
            try enqueueJobs(in: sql)
        },
    ]

    /// Returns whether the open refunds have their jobs. A restore or a move creates only the tables for those.
    static func haveJobs(in sql: any SQLConnection) throws -> Bool {
        try sql.queryOne(#"SELECT 1 FROM apus_migrations WHERE "group" = 'order-upgrade'"#) != nil
    }

    /// Adds the upgrade to the schema of the orders.
    static func upgrade(_ schema: inout DatabaseSchema) {
        OrderShards.allow(in: &schema)
        // These run once the shards are merged, and the tables of Apus have their column for the key.
        schema.partitioning?.migrations += migrations
        // The standard check would reject the unfinished sagas that the migration takes over.
        schema.beforeMigration = nil
        schema.afterMigration = { try await OrderShards.merge(into: $0) }
    }

    /// Every step and every undo is idempotent, and an undo also works if its step never ran. So progress can be forgotten.
    private static func adaptOpenSagas(in sql: any SQLConnection) throws {
        let open: SQLQuery = """
            SELECT s.id, s.steps, o.status, o.reason FROM apus_sagas s JOIN orders o ON o.id = s.id
            WHERE s.ended_at_ms IS NULL AND s.id >
            """
        var page: [OpenSaga] = []
        repeat {
            page = try sql.query("\(open) \(page.last?.id ?? "") ORDER BY s.id LIMIT 1000", as: OpenSaga.self)
            try sql.execute(each: page.compactMap(change))
        } while !page.isEmpty
        // The old processes have stopped, so their claims need not expire.
        try sql.execute(
            """
            UPDATE apus_sagas SET owner = NULL, run = NULL, due_at_ms = created_at_ms
            WHERE ended_at_ms IS NULL AND owner IS NOT NULL
            """)
    }

    /// Returns nil for a saga that can continue as it is.
    private static func change(of saga: OpenSaga) throws -> SQLQuery? {
        let confirm = try StoredConfirm(saga.steps)
        // A rejection was stored in the order before the saga knew of it, and its step may be undone already.
        let isRejected: Bool = saga.reason != nil && saga.status != "confirmed" && !(confirm.isTCC && confirm.hasBegun)
        // In 0.1.0, all four steps were plain actions, and a reservation could expire. Such a saga starts over.
        guard isRejected || !confirm.isTCC else { return nil }
        let phase: String = isRejected ? "compensating" : "running"
        return """
            UPDATE apus_sagas SET steps = \(uncertainSteps), overdue_at_ms = NULL,
                phase = REPLACE(phase, 'running', \(phase)), stuck_phase = REPLACE(stuck_phase, 'running', \(phase))
            WHERE id = \(saga.id)
            """
    }

    /// The erasure of an account no longer reaches the errors of sagas. They quote the reason of their order.
    private static func removeCardDigits(in sql: any SQLConnection) throws {
        let reason: SQLQuery = "(SELECT reason FROM orders WHERE orders.id = apus_sagas.id)"
        try sql.execute(
            """
            UPDATE apus_sagas SET error = REPLACE(error, \(reason), 'The card was declined.'),
                steps = REPLACE(steps, \(reason), 'The card was declined.')
            WHERE id IN (SELECT id FROM orders WHERE reason LIKE '%card ending in%')
            """)
    }

    /// Gives each saga the ID and the record that its start would write today. The ID of a user needs no escapes.
    private static func addKeysToSagas(in sql: any SQLConnection) throws {
        let keyedID: SQLQuery = "'/' || user_id || '/order/' || orders.id"
        // These record the interventions of operators. Their foreign key would keep a saga's ID from changing.
        let signals: [SQLRow] = try sql.query(
            "SELECT \(keyedID), name, payload FROM apus_saga_signals JOIN orders ON orders.id = saga_id")
        try sql.execute("DELETE FROM apus_saga_signals WHERE saga_id IN (SELECT id FROM orders)")
        try sql.execute(
            """
            INSERT INTO apus_saga_ids (id, fingerprint, partition_key)
            SELECT \(keyedID), '', user_id FROM orders JOIN apus_sagas ON apus_sagas.id = orders.id
            """)
        try sql.execute(
            """
            UPDATE apus_sagas SET id = (SELECT \(keyedID) FROM orders WHERE orders.id = apus_sagas.id)
            WHERE id IN (SELECT id FROM orders)
            """)
        try sql.execute(each: signals) {
            "INSERT INTO apus_saga_signals (saga_id, name, payload) VALUES (\(list: $0.values))"
        }
    }

    private static func enqueueJobs(in sql: any SQLConnection) throws {
        let refunds: SQLQuery =
            "SELECT id, user_id FROM refunds JOIN orders ON id = order_id WHERE refunds.ended_at IS NULL ORDER BY id"
        for row in try sql.query(refunds) {
            let order = try OrderRPC.OrderKey(orderID: row.decode(at: 0), userID: row.decode(at: 1))
            try Refund.job.enqueue(order, key: order.orderID, partitionKey: order.userID, in: sql)
        }
        for user in try sql.query("SELECT user_id FROM order_drafts ORDER BY user_id", as: String.self) {
            try OrderDraft.job.enqueue(Buyer(userID: user), partitionKey: user, in: sql)
        }
    }
}

/// The last step of an order, as a saga has stored it in either format.
private struct StoredConfirm {
    private struct Step: Decodable {
        let phase: String
        let role: String?
    }

    let isTCC: Bool
    let hasBegun: Bool

    init(_ steps: String) throws {
        if steps.hasPrefix("[") {
            let step: Step? = try JSONDecoder().decode([Step].self, from: Data(steps.utf8)).last
            isTCC = step?.role != nil
            hasBegun = step?.phase != "pending"
        } else {
            // The flags are the index of the phase, plus 8 times that of the role.
            guard let flags = steps.firstMatch(of: /;confirm,(\d+),/).flatMap({ Int($0.1) }) else {
                throw AppError("a saga of an order has no step 'confirm'")
            }
            isTCC = flags / 8 % 8 != 0
            hasBegun = flags % 8 != 0
        }
    }
}
