import ApusPostgres

extension Partition {
    /// Runs `body` concurrently for all components, each with the description of its database and the fenced database.
    @discardableResult
    func forEachComponent<Value: Sendable>(
        _ body: @escaping @Sendable (StoredDatabase, ComponentDatabase) async throws -> Value
    ) async throws -> [Value] {
        try await stored.dropFirst().compactMap { stored in databases[stored.schema.name].map { (stored, $0) } }
            .mapConcurrently { try await body($0.0, $0.1) }
    }

    /// Returns once the open transactions of all components have ended, including slow ones that others can overtake.
    func waitForOpenTransactions() async throws {
        try await forEachComponent { _, database in
            try await PostgresDatabase.$excludesOthers.withValue(true) { try await database.transaction { _ in } }
        }
    }

    /// Restarts the owner if `move` has taken a database elsewhere, because `stored` may then describe another engine.
    func checkLocation() throws {
        guard stored.contains(where: { databases[$0.schema.name]?.location != $0.location }) else { return }
        fence.lost.send()
        throw AppError("the databases of partition \(number) have moved")
    }

    /// Returns the range of the positions in each component's outbox, or nil where it is empty.
    func outboxPositions() async throws -> [ClosedRange<Int64>?] {
        try await forEachComponent { stored, database in
            try await database.read { connection -> ClosedRange<Int64>? in
                guard try stored.tables(connection).contains("apus_outbox") else { return nil }
                let row: SQLRow = try connection.query("SELECT MIN(position), MAX(position) FROM apus_outbox")[0]
                return row.values[0] == .null ? nil : try row.decode(at: 0)...row.decode(at: 1)
            }
        }
    }

    /// Empties one of the mover's tables in pages, by an indexed column.
    func purge(_ table: String, by column: String) async throws {
        let page: SQLQuery = """
            DELETE FROM \(raw: table) WHERE \(raw: column) <= (
                SELECT MAX(\(raw: column)) FROM (SELECT \(raw: column) FROM \(raw: table) ORDER BY 1 LIMIT 2000) AS page)
            """
        try await forEachComponent { _, database in while try await database.execute(page) > 0 {} }
    }
}

extension Array where Element: Sendable {
    /// Returns the results in order. A failure cancels nothing, because that would roll back commits that others share.
    @discardableResult
    func mapConcurrently<Value: Sendable>(_ body: @escaping @Sendable (Element) async throws -> Value) async throws
        -> [Value]
    {
        let results: [Result<(Int, Value), any Error>] = await withThrowingTaskGroup(of: (Int, Value).self) { tasks in
            for (index, element) in enumerated() {
                tasks.addTask {
                    let value: Value = try await body(element)
                    return (index, value)
                }
            }
            var results: [Result<(Int, Value), any Error>] = []
            while let result = await tasks.nextResult() { results.append(result) }
            return results
        }
        return try results.map { try $0.get() }.sorted { $0.0 < $1.0 }.map { $0.1 }
    }
}
