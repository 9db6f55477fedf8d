import ApusPrimitives
import ApusRuntime

/// Forgets the IDs of sagas and workflows that ended long ago.
///
/// The table `apus_saga_ids` has no time. Instead, a walk along its primary key
/// dates each ID whose run is gone. That costs the start of a run nothing, and no ID counts as older than it is.
enum SagaIDPurge {
    static let migration: SQLMigration = SQLMigration(
        "1 dates", group: "apus.app.saga-ids",
        statements: [
            """
            CREATE TABLE apus_saga_id_dates (
                id TEXT NOT NULL PRIMARY KEY REFERENCES apus_saga_ids (id) ON DELETE CASCADE, at_ms BIGINT NOT NULL)
            """
        ])

    private static let interval: Duration = .seconds(7 * 86_400)

    static func schedule(in app: ComponentContext) {
        guard app.parts.coordinator != nil || app.parts.hasWorkflows, let retention = app.sagaIDRetention else {
            return
        }
        let saga: SQLQuery = "(SELECT 1 FROM apus_sagas s WHERE s.id = i.id)"
        let workflow: SQLQuery = """
            (SELECT 1 FROM apus_workflows w WHERE w.id = substr(i.id, length(CAST(\(RunID.workflowPrefix) AS TEXT)) + 1))
            """
        let run: SQLQuery =
            app.parts.hasWorkflows
            ? "CASE WHEN i.id LIKE \(RunID.workflowPrefix + "%") THEN \(workflow) ELSE \(saga) END" : saga
        app.every(interval, "apus.purge.saga-ids") { [database = app.database, clock = app.clock] in
            let oldest: Int64 = clock.milliseconds - retention.milliseconds
            try await database.changeInBatches { last in
                // Unlike a join or EXISTS, a scalar subquery always looks its row up by the index.
                """
                SELECT id, (SELECT at_ms FROM apus_saga_id_dates d WHERE d.id = i.id), \(run)
                FROM apus_saga_ids i WHERE id > \(last?.values[0] ?? .text("")) ORDER BY id
                """
            } change: { row -> SQLQuery? in
                let id: SQLValue = row.values[0]
                guard row.values[2] == .null else { return nil }
                guard let date = try row.decode(at: 1, as: Int64?.self) else {
                    return """
                        INSERT INTO apus_saga_id_dates (id, at_ms) VALUES (\(id), \(clock.milliseconds)) ON CONFLICT DO NOTHING
                        """
                }
                return date < oldest ? "DELETE FROM apus_saga_ids WHERE id = \(id)" : nil
            }
        }
    }
}

extension ComponentContext {
    /// The minimum time for which the ID of an ended saga or workflow cannot start another one; nil keeps IDs for ever. Set it in `build`.
    ///
    /// The default is 365 days. Less than 90 days fails the start, because peers would still skip the steps of the second saga.
    public var sagaIDRetention: Duration? {
        get { parts.sagaIDRetention }
        set {
            declare { parts in
                parts.sagaIDRetention = newValue
                guard let newValue, newValue < ComponentTables.deduplicationRetention else { return }
                parts.error = parts.error ?? AppError("the `sagaIDRetention` of \(instance.component) is below 90 days")
            }
        }
    }
}
