import ApusChannels
import ApusRuntime

extension ComponentDatabase {
    /// How long the lock of a replica that was killed keeps the others from relaying.
    private static let relayLockMilliseconds: Int64 = 5_000

    func wakeRelay() { _ = outboxCommits.trySend(()) }

    /// Returns after a transaction of this process has added to the outbox, or when the poll finds the events of another.
    ///
    /// - Parameter interval: the time after which it returns if the process has no shared poll.
    func waitForOutbox(pollingAfter interval: Duration) async {
        guard outboxCommits.count == 0 else { return _ = outboxCommits.tryReceive() }
        guard sharesPoll else {
            try? await select {
                receive(from: outboxCommits) { _ in }
                timeout(interval) {}
            }
            return
        }
        await withTaskGroup(of: Void.self) { tasks in
            tasks.addTask { _ = try? await self.outboxCommits.receive() }
            tasks.addTask { await self.wait { "(SELECT MIN(topic) FROM \(raw: $0).apus_outbox) IS NOT NULL" } }
            await tasks.next()
            tasks.cancelAll()
        }
    }

    /// Runs a pass of the relay while no other replica does, so that they do not publish the same events, and returns whether
    /// it has. A broker in the same database needs no lock, because it deletes the events as it stores them.
    ///
    /// The lock is a row of `apus_jobs`, because an open transaction would keep a connection from the broker. If it expires
    /// during a pass, events are published twice, as after a crash.
    @discardableResult
    func withRelayLock(_ pass: () async throws -> Void) async throws -> Bool {
        let now: Int64 = WallClock.system.milliseconds
        let claimed: Int = try await execute(
            """
            INSERT INTO apus_jobs (name, started_at_ms) VALUES ('apus.relay', \(now)) ON CONFLICT (name) DO UPDATE
            SET started_at_ms = \(now) WHERE ABS(apus_jobs.started_at_ms - \(now)) > \(Self.relayLockMilliseconds)
            """)
        // The pass of the other replica may have begun before the last commit of this one, so the relay is woken again.
        guard claimed == 1 else {
            wakeRelay()
            return false
        }
        var failure: (any Error)?
        do { try await pass() } catch { failure = error }
        let release: SQLQuery = "DELETE FROM apus_jobs WHERE name = 'apus.relay' AND started_at_ms = \(now)"
        // It needs a task that is not cancelled. After a failure, the lock expires.
        _ = await Task { try await Deadline.within(.seconds(2)) { try await self.execute(release) } }.result
        if let failure { throw failure }
        return true
    }
}
