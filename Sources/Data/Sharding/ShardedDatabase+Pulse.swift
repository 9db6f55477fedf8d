import ApusPrimitives
import ApusSQL
import Logging
public import ServiceLifecycle

/// A shard's pulse is a monotonic counter that the other shards record. A shard whose pulse is below an earlier value
/// was restored from a backup.
extension ShardedDatabase: Service {
    typealias Reports = [String: Result<ShardSession.Report, any Error>]

    /// Advances the pulses and follows moves, until a graceful shutdown. It logs each shard that begins to fail.
    public func run() async {
        await cancelWhenGracefulShutdown {
            var failing: Set<String> = []
            while !Task.isCancelled {
                for (name, outcome) in await self.beat().sorted(by: { $0.key < $1.key }) {
                    if case .failure(let error) = outcome {
                        guard !Task.isCancelled, failing.insert(name).inserted else { continue }
                        self.logger.error(
                            "a shard cannot be used", metadata: ["shard": "\(name)", "error": "\(error)"])
                    } else if failing.remove(name) != nil {
                        self.logger.notice("a shard has recovered", metadata: ["shard": "\(name)"])
                    }
                }
                try? await Task.sleep(for: self.settings.pulseInterval)
            }
        }
    }

    /// Records the pulse of each reachable shard, so that any older copy of it is rejected from now on.
    public func checkpoint() async {
        // In the second round, the other shards record the pulses of the first.
        for _ in 0..<2 { _ = await beat() }
    }

    private func beat() async -> [String: Result<Void, any Error>] {
        let reports = await pollShards()
        let pulses = known.map { ($0.name, $0.pulse) }
        return await each(reports.keys.sorted()) { shard in
            _ = try reports[shard.name]?.get()
            let pulse = try await shard.transaction { connection -> Int64? in
                for (name, pulse) in pulses { try ShardSession.witness(pulse, of: name, connection) }
                return try connection.queryValue("UPDATE apus_shard SET pulse = pulse + 1 RETURNING pulse")
            }
            shard.recordPulse(pulse ?? 0)
        }
    }

    func pollShardsIfDue() async {
        let isDue = state.withLock { state in
            guard state.nextPoll <= .now else { return false }
            state.nextPoll = .now + settings.pulseInterval
            return true
        }
        if isDue { _ = await pollShards() }
    }

    /// Reads all shards, including those discovered on the way. The pulses that they report for each other apply only
    /// from the next call, because a shard may have been read before the one that reports on it.
    func pollShards() async -> Reports {
        var reports: Reports = [:]
        while case let unread = shardNames.filter({ reports[$0] == nil }), !unread.isEmpty {
            let found = await each(unread) { shard in
                try await shard.use { session in try await self.read(session) }
            }
            reports.merge(found) { $1 }
        }
        return reports.filter { shard($0.key).pulse != Shard.removed }
    }

    private func read(_ session: ShardSession) async throws -> ShardSession.Report {
        let report = try await session.report()
        guard report.pulse >= session.leastPulse else {
            // Mark it stale, so that even a process that reaches no other shard rejects it.
            if report.pulse >= 0 {
                try await session.database.execute(
                    "UPDATE apus_shard SET pulse = -1 WHERE pulse < \(session.leastPulse)")
            }
            throw ShardSession.stale(session.name)
        }
        shard(session.name).recordPulse(report.pulse)
        for (name, pulse) in report.members { shard(name).recordPulse(pulse) }
        for (slot, record) in report.records { learn(record, of: slot, at: session.name) }
        return report
    }

    /// Runs `body` concurrently on the named shards, each within `Settings.shardTimeout`.
    func each<T: Sendable>(
        _ names: [String], _ body: @escaping @Sendable (Shard) async throws -> T
    ) async -> [String: Result<T, any Error>] {
        await withTaskGroup(of: (String, Result<T, any Error>).self) { group in
            for name in names {
                group.addTask {
                    do {
                        let value = try await Self.waiting(for: name, atMost: self.settings.shardTimeout) {
                            try await body(self.shard(name))
                        }
                        return (name, .success(value))
                    } catch {
                        return (name, .failure(error))
                    }
                }
            }
            var results: [String: Result<T, any Error>] = [:]
            for await (name, result) in group { results[name] = result }
            return results
        }
    }
}
