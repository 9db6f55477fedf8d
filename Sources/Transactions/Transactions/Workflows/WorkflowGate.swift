package import ApusSQL

/// Resharding can move a workflow run to another database. A worker therefore asks this gate before it executes a run.
package protocol WorkflowGate: Sendable {
    /// Returns a permit that keeps the run in this database; nil if the run is being moved or is in another database.
    func enter(_ id: String) -> (any SagaPass)?
    /// Calls `body`, which executes the run `id`. The gate can wrap the call, for example to set task-local values.
    func execute(_ id: String, _ body: () async -> Void) async
    /// Called in the transaction that creates the run `id`, so that the gate can store its own data about the run.
    func didInsert(_ id: String, in connection: any SQLConnection) throws
    /// Returns the idempotency key to use for a workflow step. `step` is the default key that the worker generated.
    func idempotencyKey(for step: String) -> String
}

/// Selects the due runs that a `WorkflowGate` admits, within the concurrency limits of their workflows.
struct WorkflowAdmission: Sendable {
    struct Selection {
        var passes: [String: any SagaPass] = [:]
        /// The names of the workflows that are still below their concurrency limits.
        var names: [String]
        /// Whether the gate has rejected a due run, for example because the run is being moved to another database.
        var isHeldBack: Bool = false
    }

    /// The delay before a worker polls for due runs again, after `gate` has rejected a due run.
    static let retryMilliseconds: Int64 = 250

    let gate: any WorkflowGate
    /// The maximum number of concurrent runs of each workflow, across all workers of the database.
    var limits: [String: Int] = [:]

    /// Selects up to `limit` workflow runs that are due. Skips a run if its workflow has reached its concurrency limit
    /// (`limits`), or if `gate` rejects the run, for example while the run is being moved to another database.
    ///
    /// - Parameters:
    ///   - isRunning: the SQL condition for the runs that count toward `limits`.
    ///   - due: builds the query for the IDs of due runs, given workflow names and a maximum count.
    func select(
        _ limit: Int, of names: [String], isRunning: SQLQuery, in connection: any SQLConnection,
        due: ([String], Int) -> SQLQuery
    ) throws -> Selection {
        var room: [String: Int] = limits
        for row in try limits.isEmpty ? [] : connection.query("SELECT name FROM apus_workflows WHERE \(isRunning)") {
            let name: String = try row.decode("name")
            room[name]? -= 1
        }
        var selection = Selection(names: names.filter { room[$0] ?? 1 > 0 })
        var size: Int = limit
        while true {
            let rows: [SQLRow] = try connection.query(
                "SELECT id, name FROM apus_workflows WHERE id IN (\(due(selection.names, size))) ORDER BY due_at_ms, id"
            )
            for row in rows where selection.passes.count < limit {
                let (id, name): (String, String) = try (row.decode("id"), row.decode("name"))
                guard selection.passes[id] == nil, room[name] ?? 1 > 0 else { continue }
                selection.passes[id] = gate.enter(id)
                if selection.passes[id] == nil { selection.isHeldBack = true } else { room[name]? -= 1 }
            }
            selection.names.removeAll { room[$0] ?? 1 <= 0 }
            if selection.passes.count == limit || rows.count < size { return selection }
            size *= 2
        }
    }
}
