import ApusApp

extension PendingStock {
    /// Enqueues the job for the changes that an earlier release, which polled the table, has left unapplied.
    static let oldRowsMigration: SQLMigration = SQLMigration("job", group: "inventory-pending") { sql in
        if try sql.queryOne("SELECT 1 FROM pending_stock LIMIT 1") != nil { try enqueueJob(in: sql) }
    }
}
