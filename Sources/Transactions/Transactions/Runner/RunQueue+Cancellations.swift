import ApusChannels
import ApusPrimitives
import ApusSQL
import Logging

/// Finds the runs that another process has cancelled, sooner than the renewal of the lease would.
///
/// It reads instead of listening, because that also works behind a pooler and between the processes of one SQLite file. An
/// idle runner reads nothing, and neither does one whose runs are all quick.
extension RunQueue {
    private static let cancellationInterval: Duration = .milliseconds(200)
    /// Keeps a statement below the databases' limits on parameters.
    private static let maxWatchedRuns: Int = 1_000

    /// Polls for the runs that have been executing for a whole interval, until the task is cancelled.
    func watchCancellations() async {
        while (try? await spawns.receive()) != nil {
            var earlier: [RunClaim] = claims
            while !earlier.isEmpty {
                guard (try? await runner.time.sleep(for: Self.cancellationInterval)) != nil else { return }
                let lasting: [RunClaim] = state.withLock { state in earlier.filter { state.active[$0.id] === $0 } }
                do {
                    try await stopCancelled(among: lasting.filter { $0.stop == nil })
                } catch {
                    // The renewal of the lease finds them too, and reports a database that is unavailable.
                    runner.logger.debug("cannot check for cancelled runs", metadata: ["error": "\(error)"])
                }
                earlier = claims
            }
        }
    }

    /// It leaves lost claims to the renewal, because a run that has just saved its outcome looks the same.
    private func stopCancelled(among claims: [RunClaim]) async throws {
        for first in stride(from: 0, to: claims.count, by: Self.maxWatchedRuns) {
            let part: ArraySlice<RunClaim> = claims[first...].prefix(Self.maxWatchedRuns)
            let rows: [SQLRow] = try await runner.database.query(
                "SELECT id, token FROM \(table.name) WHERE id IN (\(list: part.map(\.id).sorted())) AND must_stop = 1")
            for row in rows {
                let id: String = try row.decode("id")
                let token: Int64 = try row.decode("token")
                part.first { $0.id == id && $0.token == token }?.stop(because: .requested)
            }
        }
    }
}
