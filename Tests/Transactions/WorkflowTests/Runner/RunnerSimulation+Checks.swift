import ApusPrimitives
import ApusSQL

@testable import ApusTransactions

extension RunnerSimulation {
    struct Row: Equatable {
        let phase: String
        let token: Int64
        let lease: String?
        let claims: Int
        let lostClaims: Int
        let isParked: Bool
    }

    var isSettled: Bool {
        running.isEmpty && rows.values.allSatisfy { $0.lease == nil }
            && jobs.allSatisfy { !$1.isOpen || rows[$0]?.isParked == true }
    }

    /// Reads the table, and checks that healthy processes keep their claims, and that those are within the limits.
    func checkClaims() async throws {
        let query: SQLQuery = "SELECT id, phase, token, run, attempts, lost_claims, is_parked FROM apus_workflows"
        for row in try await bench.database.query(query) {
            rows[try row.decode("id", as: String.self)] = try Row(
                phase: row.decode("phase"), token: row.decode("token"), lease: row.decode("run", as: String?.self),
                claims: row.decode("attempts"), lostClaims: row.decode("lost_claims"),
                isParked: row.decode("is_parked", as: Int.self) == 1)
        }
        for run in running where !run.isExposed {
            try require(holds(run, rows[run.id]), "\(run.id) was taken from the healthy node \(run.node)")
            try require(run.mustStop || !run.attempt.isCancelled.withLock { $0 }, "\(run.id) was stopped for no reason")
        }
        for run in running where !run.wasFrozen && !holds(run, rows[run.id]) {
            try require(run.attempt.isCancelled.withLock { $0 }, "\(run.id) was taken over before it was stopped")
        }
        for run in running {
            let twins = running.count { $0.id == run.id && $0.node == run.node }
            try require(twins == 1, "\(run.id) runs twice on node \(run.node)")
        }
        for (kind, limits) in kinds {
            let holders = running.filter { jobs[$0.id]?.kind == kind && holds($0, rows[$0.id]) }
            try require(
                holders.count <= limits.maxConcurrent ?? .max, "\(holders.map(\.id)) exceed the limit of \(kind)")
            for (tenant, own) in Dictionary(grouping: holders, by: \.attempt.payload.tenant) {
                let limit = limits.maxConcurrentPerTenant ?? .max
                try require(own.count <= limit, "\(own.map(\.id)) exceed the limit of \(tenant)")
            }
        }
        for (id, row) in rows where row.isParked {
            try require(row.claims > SimulatedProcess.maxLostClaims, "\(id) is parked after \(row.claims) claims")
            seen.insert("parked")
        }
    }

    func checkStart(of run: Running, at now: Int64) throws {
        guard let job = jobs[run.id], let row = rows[run.id] else { throw violation("\(run.id) is unknown") }
        try require(job.isOpen, "\(run.id) has started after its end")
        try require(run.attempt.payload.version == job.payload.version, "a replaced version of \(run.id) has started")
        try require(job.dueAt <= now, "\(run.id) has started early")
        try require(row.lostClaims >= job.unsaved, "\(run.id) lost \(job.unsaved) claims, and counts \(row.lostClaims)")
        try require(job.unsaved < SimulatedProcess.maxLostClaims, "\(run.id) is not parked")
        if running.count(where: { $0.id == run.id }) > 1 { seen.insert("started beside a stale holder") }
        jobs[run.id]?.unsaved += 1
    }

    /// Checks that an outcome counts exactly if it is that of the holder, and of the job that the application still wants.
    func checkOutcome(of run: Running, fails: Bool, isUndisturbed: Bool, before: Row?) throws {
        guard let job = jobs[run.id], let row = rows[run.id] else { throw violation("\(run.id) is unknown") }
        guard holds(run, before) else {
            seen.insert("stale holder finished")
            return try require(row == before, "a stale holder has changed \(run.id)")
        }
        if isUndisturbed { try require(row.lease == nil, "the claim of \(run.id) was not released") }
        guard job.isOpen, run.attempt.payload.version == job.payload.version else {
            seen.insert(job.isCancelled ? "cancelled while running" : "replaced while running")
            return try require(row.phase == before?.phase, "a superseded attempt has made \(run.id) \(row.phase)")
        }
        guard row.phase == (fails ? "waiting" : "completed") else {
            seen.insert("outcome lost")
            let isCancelled = run.attempt.isCancelled.withLock { $0 }
            return try require(!isUndisturbed || isCancelled, "the outcome of \(run.id) was not saved")
        }
        jobs[run.id]?.unsaved = 0
        jobs[run.id]?.isCompleted = !fails
    }

    /// Checks that a node which has just tried to renew its lease has stopped the attempts that must not go on.
    func checkStops(at node: Int) throws {
        guard nodes[node].isConnected else { return }
        for run in running where run.node == node && !run.attempt.isCancelled.withLock({ $0 }) {
            try require(holds(run, rows[run.id]), "\(run.id) goes on without its claim")
            try require(!run.mustStop, "\(run.id) goes on after its cancellation")
        }
    }

    /// Checks that a node which has just surveyed has no claim of which it missed the response, or failed the release.
    func checkLeaks(at node: Int) throws {
        for (id, row) in rows where row.lease == nodes[node].process.lease {
            try require(
                running.contains { $0.id == id && $0.node == node }, "node \(node) has leaked the claim of \(id)")
        }
    }

    func checkEnd() throws {
        try require(isSettled, "not all jobs have ended: \(rows.sorted { $0.key < $1.key })")
        for (id, job) in jobs where job.payload.version > 0 {
            let expected = job.isCancelled ? "cancelled" : job.isCompleted ? "completed" : "stuck"
            try require(rows[id]?.phase == expected, "\(id) is not \(expected)")
        }
        for node in nodes {
            let isEmpty = node.process.worker.queue.state.withLock { state in
                state.active.isEmpty && state.scheduler.kinds.values.allSatisfy { $0.running == 0 }
            }
            try require(isEmpty, "a slot has leaked")
        }
    }

    func require(_ condition: Bool, _ message: @autoclosure () -> String) throws {
        if !condition { throw violation(message()) }
    }

    private func violation(_ message: String) -> Violation {
        Violation(description: "\(message), after:\n\(transcript.suffix(40).joined(separator: "\n"))")
    }

    private func holds(_ run: Running, _ row: Row?) -> Bool {
        row?.token == run.attempt.context.fencingToken && row?.lease == nodes[run.node].process.lease
    }
}
