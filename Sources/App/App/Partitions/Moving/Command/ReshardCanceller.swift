/// Cancels the resharding in progress: it halts the sources, and reduces the goal to the slots that have switched.
///
/// It needs no running process. The owners undo the other moves afterwards.
struct ReshardCanceller {
    /// A partition that has not responded in this time counts as lost.
    private static let timeout: Duration = .seconds(8)
    /// An owner that has not halted in this time is fenced out.
    private static let haltTimeout: Duration = .seconds(3)
    private static let pollInterval: Duration = .milliseconds(100)
    private static let conflict: AppError = AppError(
        "another command has changed the partitions meanwhile; run this one again")

    let partitions: PartitionSet
    private var command: String { "\(partitions.layout.application) reshard --cancel" }

    /// Changes nothing if no resharding is in progress.
    ///
    /// - Throws: `AppError` if an unreachable partition has slots. The resharding then stays halted.
    func submit(acceptsLoss: Bool, report: (String) -> Void) async throws {
        let halted: PartitionCatalog = try await halt()
        guard halted.isResharding else { return }
        var found: [Int: PartitionSnapshot] = [:]
        var failures: [Int: AppError] = [:]
        let haltDeadline: ContinuousClock.Instant = .now + Self.haltTimeout
        // A source that fails over forgets slots that it has released, so their targets are read afterwards.
        for isSource in [true, false] {
            let numbers: [Int] = halted.participants.filter { halted.targets(of: $0).isEmpty != isSource }
            let results = try await numbers.mapConcurrently { await inspect($0, once: halted, by: haltDeadline) }
            for (number, result) in zip(numbers, results) {
                do { found[number] = try result.get() } catch { failures[number] = error }
            }
        }
        try Task.checkCancellation()
        var next: PartitionCatalog = halted
        if let number = next.decideCancellation(found, acceptsLoss: acceptsLoss).first, let failure = failures[number] {
            var forced: PartitionCatalog = halted
            throw obstacle(failure, isForcible: forced.decideCancellation(found, acceptsLoss: true).isEmpty)
        }
        guard try await write(next, replacing: halted) else { throw Self.conflict }
        for (number, failure) in failures.sorted(by: { $0.key < $1.key }) {
            report("Partition \(number) was given up without its databases, which are no longer used: \(failure).")
            let returned: Set<Int> = halted.movingSlots(to: number).filter { slot in
                guard let source = found[halted.origin[slot]] else { return false }
                return source.states[slot].map(next.returns) == true || source.mayHaveReleased(slot)
            }
            if !returned.isEmpty { report("Its writes to \(SlotLoss.list(returned)) are lost.") }
            if halted.origin.contains(number) { report("Any events that it had not published are lost.") }
        }
    }

    /// Returns the catalog once it is halted, or once the resharding has ended by itself.
    private func halt() async throws -> PartitionCatalog {
        // A snapshot may have a newer copy of the catalog than the first partition.
        _ = try await partitions.readSnapshots(partitions.catalog.members.map(\.number))
        var catalog: PartitionCatalog = try await partitions.refresh()
        guard catalog.isResharding else { return catalog }
        if catalog.isHalted { return catalog }
        let running: PartitionCatalog = catalog
        catalog.halt()
        if try await write(catalog, replacing: running) { return partitions.catalog }
        catalog = try await partitions.refresh()
        guard catalog.isHalted || !catalog.isResharding else { throw Self.conflict }
        return catalog
    }

    /// It compares the content, because a version can be used again after a failover.
    private func write(_ catalog: PartitionCatalog, replacing old: PartitionCatalog) async throws -> Bool {
        let isWritten: Bool = try await partitions.control.transaction {
            try PartitionCatalog.read($0) == old && catalog.write($0)
        }
        if isWritten { partitions.adopt(written: catalog) }
        return isWritten
    }

    private func inspect(_ number: Int, once halted: PartitionCatalog, by deadline: ContinuousClock.Instant) async
        -> Result<PartitionSnapshot, AppError>
    {
        do {
            return .success(
                try await Deadline.within(Self.timeout) { try await read(number, once: halted, by: deadline) })
        } catch {
            let reason: String = error is ResilienceError ? "no response" : (error as? SQLError)?.message ?? "\(error)"
            return .failure(AppError("partition \(number) is unreachable (\(reason))", cause: error))
        }
    }

    /// Reads a participant once its owner has halted, or was fenced out at the deadline.
    private func read(_ number: Int, once halted: PartitionCatalog, by deadline: ContinuousClock.Instant) async throws
        -> PartitionSnapshot
    {
        let databases: [StoredDatabase] = try await partitions.open(number, for: .maintenance)
        defer { for stored in databases { stored.close() } }
        func snapshot() async throws -> PartitionSnapshot {
            // An owner records a new run after it has suspended the slots, so they are read afterwards.
            let isNewRun: Bool = try await ServerRun.hasChanged(at: databases[0])
            var found: PartitionSnapshot = try await databases[0].database.read { try PartitionSnapshot.read($0) }
            found.mayHaveLostCommits = isNewRun
            return found
        }
        repeat {
            let found: PartitionSnapshot = try await snapshot()
            if let report = found.report, report.version >= halted.version { return found }
            try await Task.sleep(for: Self.pollInterval)
        } while ContinuousClock.now < deadline
        // With this copy, the next owner finds the catalog halted even if the first partition loses its last commits.
        try await Partition.fenceOutOwner(of: databases[0]) { connection in
            guard try PartitionSnapshot.migration.isApplied(in: connection),
                try PartitionSnapshot.read(connection).version <= halted.version
            else { return }
            try halted.replace(in: PartitionSnapshot.catalogTable, connection)
        }
        return try await snapshot()
    }

    private func obstacle(_ failure: AppError, isForcible: Bool) -> AppError {
        let lastResort: String =
            isForcible
            ? "make sure that it stays down, and add --accept-loss, which discards its writes since those slots switched"
            : "restore a backup"
        return AppError(
            "\(failure), and has slots, or may have; no further slot moves. Bring its databases back, and run "
                + "`\(command)` again. If its server is lost for good, \(lastResort)", cause: failure.cause)
    }
}
