extension RunID {
    /// Records the IDs of the workflows that version 0.3.0 and earlier have started, with an empty fingerprint.
    ///
    /// The tables do not tell those from jobs, whose records are never read. But the only event of a job has its name, so
    /// ended jobs can be left out.
    static let workflowMigration: SQLMigration = SQLMigration(
        "1 records", group: "apus.app.workflow-ids", compatibility: .compatible
    ) { sql in
        let isWorkflow: SQLQuery = """
            w.parent IS NULL AND w.name NOT LIKE \(BackgroundTables.schedulePrefix + "%") AND (w.ended_at_ms IS NULL
                OR EXISTS (SELECT 1 FROM apus_workflow_events e WHERE e.run = w.id AND e.name <> w.name))
            """
        let record: SQLQuery = "CAST(\(workflowPrefix) AS TEXT) || w.id, ''"
        let keyless: SQLQuery =
            "FROM apus_workflows w WHERE substr(w.id, 1, length(w.name) + 1) = w.name || '/' AND \(isWorkflow)"
        let keyed: SQLQuery = "FROM apus_workflows w JOIN apus_workflow_keys k ON k.id = w.id WHERE \(isWorkflow)"
        // Only a database that has such runs is sure to have the table and its column for the key.
        if try !sql.query("SELECT 1 \(keyless) LIMIT 1").isEmpty {
            try sql.execute(
                "INSERT INTO apus_saga_ids (id, fingerprint) SELECT \(record) \(keyless) ON CONFLICT DO NOTHING")
        }
        if try !sql.query("SELECT 1 \(keyed) LIMIT 1").isEmpty {
            try sql.execute(
                """
                INSERT INTO apus_saga_ids (id, fingerprint, partition_key) SELECT \(record), k.partition_key \(keyed)
                ON CONFLICT DO NOTHING
                """)
        }
    }
}
