import ApusChannels
import ApusPostgres
import ApusPrimitives

extension Partition {
    /// Shorter than a lease, so that a former owner notices its successor before it serves a read.
    static let maxUnverified: Duration = .seconds(3)
    /// How long the transaction of a former owner may delay a takeover.
    private static let evictionDelay: Duration = .milliseconds(500)

    /// Opens a partition, and raises the epoch in all its databases, after which no earlier owner can commit.
    ///
    /// - Parameter confirm: throws unless this process has the lease. It runs after the epoch was chosen, so a process that
    ///   pauses at any point cannot outbid a successor.
    static func takeOver(_ number: Int, of set: PartitionSet, logger: Logger, confirm: () async throws -> Void)
        async throws -> Partition
    {
        let databases = try await set.open(number, for: .serving)
        do {
            var highest: Int64 = 0
            var servers: [(location: DataLocation, start: Int64)] = []
            for stored in databases {
                if !servers.contains(where: { $0.location == stored.location }),
                    let start = try await PartitionFence.start(of: stored)
                {
                    servers.append((stored.location, start))
                }
                try await set.record.check(stored)
                // A process that cannot run the partition must not fence out one that can.
                try stored.admit(await stored.database.read { try stored.migrationHistory($0) })
                highest = max(highest, try await stored.fenceRow()?.epoch ?? 0)
            }
            try await confirm()
            let start = ContinuousClock.now
            let fence = PartitionFence(epoch: highest + 1, servers: servers)
            for stored in databases { try await evictingOwner(of: stored) { try fence.raise($0) } }
            for stored in databases { try await stored.migrate() }
            let slots = try await databases[0].database.read { try SlotState.read($0) }
            let partition = Partition(number, of: set, fence: fence, stored: databases, slots: slots, logger: logger)
            // The process may have paused since it raised the epoch.
            partition.state.withLock { $0.verified = start }
            try await partition.repair()
            // A migration removes the triggers. A table that stays locked must not keep the partition from being served.
            if partition.isMoving, set.catalog.isResharding {
                try? await ChangeCapture.enableWriteChecks(in: partition)
            }
            return partition
        } catch {
            for stored in databases { stored.close() }
            throw error
        }
    }

    /// Checks that no other process has taken the partition over, and that its server has not failed over.
    func verify() async throws {
        let start = ContinuousClock.now
        let condition: SQLQuery = fence.violation(at: control.location)
        guard try await !control.query("SELECT 1 FROM apus_partition WHERE NOT (\(condition))").isEmpty else {
            fence.lost.send()
            throw PartitionFence.error
        }
        state.withLock { $0.verified = max($0.verified, start) }
    }

    /// Makes any owner restart, and commits `body` at the same time. It is for commands, which hold no lease.
    static func fenceOutOwner(
        of control: StoredDatabase, _ body: @escaping @Sendable (any SQLConnection) throws -> Void = { _ in }
    ) async throws {
        try await evictingOwner(of: control) { connection in
            try connection.execute("UPDATE apus_partition SET owner_epoch = owner_epoch + 1")
            try body(connection)
        }
    }

    /// Runs a transaction, for which a paused owner cannot make it wait.
    private static func evictingOwner(
        of stored: StoredDatabase, _ body: @escaping @Sendable (any SQLConnection) throws -> Void
    ) async throws {
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            defer { tasks.cancelAll() }
            // A paused owner keeps the write lock of a transaction that it has begun. Backups have another application name.
            tasks.addTask {
                while stored.isOnServer {
                    try await Task.sleep(for: evictionDelay)
                    _ = try await stored.database.query(
                        """
                        SELECT pg_terminate_backend(pid) FROM pg_stat_activity
                        WHERE datname = current_database() AND application_name = \(stored.namespace)
                            AND backend_xid IS NOT NULL AND wait_event_type = 'Client'
                            AND xact_start < now() - interval '400 milliseconds'
                        """)
                }
            }
            // No slow transaction of the former owner may still be open once the successor reads its data.
            try await PostgresDatabase.$excludesOthers.withValue(true) {
                try await PostgresDatabase.$use.withValue(.blocking) { try await stored.database.transaction(body) }
            }
        }
    }
}
