import ApusPrimitives
import ApusSQL

/// Decides which runs the runner of a partition may execute or change. During a resharding, the partition's database also
/// holds copies of runs that belong to another partition, and the runner must not touch those.
package protocol RunGate: Sendable {
    /// Whether a resharding is in progress, so that the database may contain copies of runs.
    var isMoving: Bool { get }
    /// Returns the partition key of a run, or nil if it has none. The key must stay the same when the state changes.
    ///
    /// - Parameter state: the stored state of a saga, and empty for other runs.
    func key(of id: String, state: [UInt8]) -> String?
    /// Keeps a resharding from moving a run until the pass ends. Returns nil if the run belongs to another partition, or
    /// is being moved to one.
    func enter(_ key: String?, run id: String) -> (any RunPass)?
    /// Notifies `queue` whenever the set of runs that it may execute changes, until the task is cancelled.
    func watch(for queue: RunQueue) async
}

/// A permit to execute or change a run, which stays in its database until the permit is ended or deallocated.
package protocol RunPass: Sendable {
    func end()
}

/// Asks a gate about the runs of a table.
final class RunAdmission: Sendable {
    /// The number of runs whose small states are in memory together.
    private static let maxStates: Int = 1_024
    private static let maxCachedKeys: Int = 65_536

    let gate: any RunGate
    private let table: RunTable
    /// The keys of rejected runs. These stay due, and each claim would otherwise decode their states again.
    private let rejectedKeys: Locked<[String: String?]> = Locked([:])

    init(_ gate: any RunGate, table: RunTable) {
        self.gate = gate
        self.table = table
    }

    /// Returns a pass for each of the runs that this partition may touch.
    func passes(for ids: [String], in connection: any SQLConnection) throws -> [String: any RunPass] {
        var keys: [String: String?] = rejectedKeys.withLock { cached in
            if !gate.isMoving || cached.count > Self.maxCachedKeys { cached = [:] }
            return cached
        }
        try addKeys(of: ids.filter { keys.index(forKey: $0) == nil }, to: &keys, in: connection)
        var passes: [String: any RunPass] = [:]
        for id in ids {
            guard let key = keys[id] else { continue }
            passes[id] = gate.enter(key, run: id)
            if passes[id] == nil { rejectedKeys.withLock { _ = $0.updateValue(key, forKey: id) } }
        }
        return passes
    }

    private func addKeys(of ids: [String], to keys: inout [String: String?], in connection: any SQLConnection) throws {
        guard let state = table.state else {
            for id in ids { keys.updateValue(gate.key(of: id, state: []), forKey: id) }
            return
        }
        let small: SQLQuery = "CASE WHEN octet_length(\(state)) <= 4096 THEN \(state) END"
        let head: SQLQuery = "SELECT id, \(small) AS state FROM \(table.name) WHERE id ="
        for start in stride(from: 0, to: ids.count, by: Self.maxStates) {
            for row in try connection.query(each: ids[start...].prefix(Self.maxStates), { "\(head) \($0)" }).joined() {
                let id: String = try row.decode("id")
                let large: SQLQuery = "SELECT \(state) AS state FROM \(table.name) WHERE id = \(id)"
                let whole: SQLRow? =
                    try row["state"] == SQLValue.null ? connection.queryOne(large.withoutResultLimit) : row
                // A damaged state counts as empty, because an error would fail the claim of all other runs.
                let text: String = (try? whole?.decode("state", as: String.self)) ?? ""
                keys.updateValue(gate.key(of: id, state: Array(text.utf8)), forKey: id)
            }
        }
    }
}
