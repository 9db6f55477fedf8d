import ApusSQL

/// Checks that the reports of the callers and the stored rows have a serial order.
///
/// The final value of a key lists its writers in order. So each observation shows which transactions come before and
/// after its own, and the history is serializable if those edges have no cycle (Kingsbury and Alvaro, "Elle", 2020).
struct History {
    struct Violation: Error, CustomStringConvertible {
        let description: String
    }

    private let reports: [Report]
    private var writers: [Int: [Int]] = [:]
    private var receipts: [Int: [Step]] = [:]

    init(of database: any SQLDatabase, reports: [Report]) async throws {
        self.reports = reports
        for row in try await database.query("SELECT id, writers FROM cells UNION ALL SELECT id, writers FROM claims") {
            writers[try row.decode(at: 0, as: Int.self)] = Script.writers(in: try row.decode(at: 1))
        }
        for row in try await database.query("SELECT id, steps FROM receipts ORDER BY id") {
            let id: Int = try row.decode(at: 0)
            try require(receipts[id] == nil, "\(id) has committed twice")
            receipts[id] = try [Step](json: row.decode(at: 1))
        }
    }

    /// Returns a summary.
    ///
    /// - Throws: `Violation`.
    func check() throws -> String {
        for report in reports { try checkOutcome(of: report) }
        try checkWrites()
        // `dependents` has only the edges to transactions that have read or overwritten a write.
        var dependents: [Int: [Int]] = [:]
        for (_, list) in writers.sorted(by: { $0.key < $1.key }) {
            for (earlier, later) in zip(list, list.dropFirst()) where earlier != later {
                dependents[earlier, default: []].append(later)
            }
        }
        var overwriters: [Int: [Int]] = [:]
        for id in receipts.keys.sorted() {
            let (seen, missed) = try neighbors(of: id, steps: receipts[id] ?? [])
            for earlier in seen { dependents[earlier, default: []].append(id) }
            overwriters[id] = missed
        }
        try checkForCycles(in: dependents.merging(overwriters, uniquingKeysWith: +))

        var rejections: Int = 0
        for report in reports {
            guard case .rejected(let steps, _) = report.outcome else { continue }
            rejections += 1
            try checkSnapshot(of: report.id, steps: steps, dependents: dependents)
        }
        let summary: String = "of \(reports.count) calls, \(receipts.count) committed and \(rejections) were rejected"
        try require(receipts.count > reports.count / 3 && rejections > 0, "the history proves too little: \(summary)")
        return summary
    }

    private func checkOutcome(of report: Report) throws {
        let id: Int = report.id
        switch report.outcome {
        case .committed(let steps):
            try require(receipts[id] != nil, "\(id) was acknowledged, but is not stored")
            try require(steps == nil || steps == receipts[id], "\(id) has returned the result of another run")
        case .rejected(let steps, let takenKey):
            try require(receipts[id] == nil, "\(id) was rejected, but is stored")
            guard let takenKey else { return }
            let isOwn: Bool = steps.contains { $0.key == takenKey && $0.hasWritten }
            try require(isOwn || writers[takenKey] != nil, "\(id) has collided with \(takenKey), which is not stored")
        case .failed: try require(receipts[id] == nil, "\(id) has failed, but is stored")
        case .unknown: break
        case .unexpected(let error): throw Violation(description: "\(id) has thrown \(error)")
        }
    }

    /// Checks that the keys have all writes of the committed transactions, and no others.
    private func checkWrites() throws {
        var expected: [Int: [Int]] = [:]
        for (id, steps) in receipts {
            for step in steps where step.hasWritten { expected[step.key, default: []].append(id) }
        }
        for key in Set(expected.keys).union(writers.keys).sorted() {
            let difference = writers[key, default: []].sorted().difference(from: expected[key, default: []].sorted())
            switch difference.first(where: { _ in true }) {
            case .insert(_, let id, _): throw Violation(description: "key \(key) has a write that \(id) did not commit")
            case .remove(_, let id, _): throw Violation(description: "key \(key) has lost a write of \(id)")
            case nil: break
            }
        }
    }

    /// Returns the transactions whose writes the steps have seen, and those that have overwritten what they saw.
    private func neighbors(of id: Int, steps: [Step]) throws -> (seen: [Int], missed: [Int]) {
        var seen: [Int] = []
        var missed: [Int] = []
        var ownWrites: [Int: Int] = [:]
        for step in steps {
            let all: [Int] = writers[step.key] ?? []
            let own: Int = ownWrites[step.key] ?? 0
            let lowest: Int = max(0, step.versions.lowerBound - own)
            let highest: Int = step.versions.upperBound - own
            let isPossible: Bool =
                highest >= 0 && lowest <= all.count
                && all.firstIndex(of: id).map { (lowest...highest).contains($0) } != false
                && step.writers.map { $0 == Array(all.prefix(lowest)) + Array(repeating: id, count: own) } != false
            try require(isPossible, "\(id) has seen \(step) after \(own) own writes, but the key has \(all)")
            if lowest > 0 { seen.append(all[lowest - 1]) }
            if highest < all.count, all[highest] != id { missed.append(all[highest]) }
            if step.hasWritten { ownWrites[step.key] = own + 1 }
        }
        return (seen, missed)
    }

    private func checkForCycles(in edges: [Int: [Int]]) throws {
        var finished: Set<Int> = []
        for start in edges.keys.sorted() where !finished.contains(start) {
            var path: [Int] = [start]
            while let last = path.last {
                guard let next = edges[last]?.first(where: { !finished.contains($0) }) else {
                    finished.insert(path.removeLast())
                    continue
                }
                try require(
                    !path.contains(next), "each of \(Array(path.drop { $0 != next })) precedes the next: a cycle")
                path.append(next)
            }
        }
    }

    /// Checks that a rejected transaction has not seen the consequence of a write that it has missed.
    ///
    /// PostgreSQL promises no more than such a snapshot to a transaction that does not commit.
    private func checkSnapshot(of id: Int, steps: [Step], dependents: [Int: [Int]]) throws {
        let (seen, missed) = try neighbors(of: id, steps: steps)
        var pending: [Int] = seen.isEmpty ? [] : missed
        var visited: Set<Int> = []
        while let next = pending.popLast() {
            try require(!seen.contains(next), "\(id) was rejected after it saw \(next), but missed one of \(missed)")
            if visited.insert(next).inserted { pending += dependents[next] ?? [] }
        }
    }
}

private func require(_ condition: Bool, _ message: @autoclosure () -> String) throws {
    if !condition { throw History.Violation(description: message()) }
}
