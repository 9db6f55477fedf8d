import ApusPrimitives
import ApusSQL

extension SagaStore {
    struct Gating: Sendable {
        var gate: (any SagaGate)?
        /// Caches the partition key (nil if none) of each saga that `gate` recently rejected, by saga ID. These sagas
        /// stay due, so without the cache, every poll would decode their state again to get the key.
        var skipped: [String: String?] = [:]
    }

    /// The minimum wait between searches for due sagas during a resharding. Sagas that are being copied into this
    /// database look due, but must not run yet. Without the wait, the coordinator would find them over and over in a
    /// busy loop.
    static let movingIntervalMilliseconds: Int64 = 50

    var gate: (any SagaGate)? { gating.withLock { $0.gate } }

    /// Returns up to `limit` due sagas that this coordinator may run. `gate` rejects the sagas of other partitions. The
    /// oldest due sagas may all be rejected, so this method keeps fetching until it has enough.
    ///
    /// - Parameter due: a closure that takes a count `n`, and returns the IDs of due sagas in the order in which to run
    ///   them. It must return at least `n` IDs, or all of them if fewer than `n` sagas are due.
    func admit(_ limit: Int, by gate: any SagaGate, in connection: any SQLConnection, due: (Int) throws -> [String])
        throws -> [(id: String, pass: (any SagaPass)?)]
    {
        var keys = gating.withLock { $0.skipped }
        var size = limit + keys.count
        while true {
            let ids = try due(size).prefix(size)
            let unknown = ids.filter { keys.index(forKey: $0) == nil }
            let rows = try connection.query(each: unknown) { "SELECT id, state FROM apus_sagas WHERE id = \($0)" }
            for row in rows.joined() { try keys.updateValue(gate.key(of: row), forKey: row.decode("id")) }

            var admitted: [(id: String, pass: (any SagaPass)?)] = []
            var skipped: [String: String?] = [:]
            for id in ids where admitted.count < limit {
                guard let key = keys[id] else { continue }
                if let pass = gate.enter(key) {
                    admitted.append((id, pass))
                } else {
                    skipped.updateValue(key, forKey: id)
                }
            }
            if admitted.count == limit || ids.count < size {
                gating.withLock { $0.skipped = skipped }
                return admitted
            }
            size *= 2
        }
    }

    func releaseAdmitted(where condition: SQLQuery, at now: Int64) async throws -> Int {
        try await updateAdmitted(
            "owner = NULL, run = NULL, due_at_ms = \(now)",
            where: "\(condition) AND due_at_ms < \(Self.never) AND ended_at_ms IS NULL")
    }

    /// Updates the sagas that match `condition`, and returns their count. Skips sagas that another partition owns or is
    /// taking over, as decided by `gate`. Does nothing if the store is not partitioned (`gate` is nil).
    func updateAdmitted(_ assignments: SQLQuery, where condition: SQLQuery) async throws -> Int {
        guard let gate else { return 0 }
        let rows = try await database.query("SELECT id, state FROM apus_sagas WHERE \(condition)")
        let admitted: [(id: String, pass: any SagaPass)] = try rows.compactMap { row in
            try gate.enter(gate.key(of: row)).map { (try row.decode("id"), $0) }
        }
        guard !admitted.isEmpty else { return 0 }
        defer { for saga in admitted { saga.pass.end() } }
        try await database.transaction { connection in
            try connection.execute(each: admitted) {
                "UPDATE apus_sagas SET \(assignments) WHERE id = \($0.id) AND \(condition)"
            }
        }
        return admitted.count
    }
}

extension SagaGate {
    /// Returns the partition key of the saga in `row`. A `state` that cannot be decoded is treated as empty. Sagas are
    /// claimed in batches, so throwing for one damaged row would fail the whole batch.
    func key(of row: SQLRow) throws -> String? {
        let state: String = (try? row.decode("state", as: String.self)) ?? ""
        return key(of: try row.decode("id"), state: Array(state.utf8))
    }
}
