import ApusPrimitives
import ApusSQL
import Logging
public import ServiceLifecycle

/// A shard's pulse is a counter that only grows, and that the other shards witness. A shard below a pulse that it has had
/// was restored from a copy.
extension ShardedDatabase: Service {
    typealias Survey = [String: Result<ShardSession.Report, any Error>]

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

    /// Makes the present state of each shard that answers the oldest that will be believed.
    public func checkpoint() async {
        // The second has the others witness the first.
        for _ in 0..<2 { _ = await beat() }
    }

    private func beat() async -> [String: Result<Void, any Error>] {
        let survey = await survey()
        let pulses = known.map { ($0.name, $0.pulse) }
        return await each(survey.keys.sorted()) { shard in
            _ = try survey[shard.name]?.get()
            let pulse = try await shard.transaction { connection -> Int64? in
                for (name, pulse) in pulses { try ShardSession.witness(pulse, of: name, connection) }
                return try connection.queryValue("UPDATE apus_shard SET pulse = pulse + 1 RETURNING pulse")
            }
            shard.hear(pulse ?? 0)
        }
    }

    func surveyIfDue() async {
        let isDue = state.withLock { state in
            guard state.nextSurvey <= .now else { return false }
            state.nextSurvey = .now + settings.pulseInterval
            return true
        }
        if isDue { _ = await survey() }
    }

    /// Reads all shards, also those that it hears of meanwhile. What witnesses say counts from the next call on, since a shard
    /// may have been read before them.
    func survey() async -> Survey {
        var survey: Survey = [:]
        while case let unread = shardNames.filter({ survey[$0] == nil }), !unread.isEmpty {
            let found = await each(unread) { shard in
                try await shard.use { session in try await self.read(session) }
            }
            survey.merge(found) { $1 }
        }
        return survey.filter { shard($0.key).pulse != Shard.removed }
    }

    private func read(_ session: ShardSession) async throws -> ShardSession.Report {
        let report = try await session.report()
        guard report.pulse >= session.leastPulse else {
            // So that a process which reaches no witness does not believe it either.
            if report.pulse >= 0 {
                try await session.database.execute(
                    "UPDATE apus_shard SET pulse = -1 WHERE pulse < \(session.leastPulse)")
            }
            throw ShardSession.stale(session.name)
        }
        shard(session.name).hear(report.pulse)
        for (name, pulse) in report.members { shard(name).hear(pulse) }
        for (slot, record) in report.records { learn(record, of: slot, at: session.name) }
        return report
    }

    /// On all of them at once, each within `Settings.shardTimeout`.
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
