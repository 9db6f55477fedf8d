extension Component {
    /// Rejects a database from before the component existed, if a saga could lose an undo or an event take effect twice.
    ///
    /// Call it before the first migration, while the earlier program can still use the database.
    static func checkAdoption(of stored: StoredDatabase, _ sql: any SQLConnection) throws {
        let tables: [String] = try stored.tables(sql)
        guard !tables.contains("apus_saga_ids") else { return }
        let unfinished: SQLQuery = "SELECT DISTINCT name FROM apus_sagas WHERE ended_at_ms IS NULL ORDER BY 1"
        if tables.contains("apus_sagas"),
            let saga = try sql.strings(unfinished).first(where: { !adoptedSagas.contains($0) })
        {
            throw AppError(
                "\(name) has unfinished sagas '\(saga)' from before it was a component; let them end first, or keep "
                    + "their steps and add the name to `static let adoptedSagas: [String]`")
        }
        guard tables.contains("apus_inbox") else { return }
        let consumers: [String] = try sql.strings("SELECT DISTINCT consumer FROM apus_inbox ORDER BY 1")
        for topic in subscriptions.flatMap(\.topics) where !consumers.contains("\(topic):\(name)") {
            let others: [String] = consumers.filter { $0.hasPrefix("\(topic):") }
            let copies: [String] = others.map { "\($0) to \(topic):\(name)" }
            guard let other = others.first, !migrations.contains(where: { copies.contains($0.name) }) else { continue }
            throw AppError(
                "\(name) would handle the events of the group '\(other)' again; add `Inbox.migration(from:to:)` to its "
                    + "`migrations`")
        }
    }
}
