extension PartitionSet {
    /// A partition whose server hangs delays the takeover of another one by this time.
    private static let snapshotTimeout: Duration = .seconds(2)

    /// Reads the control database of a partition directly, so that it needs no running owner.
    func snapshot(of number: Int) async throws -> PartitionSnapshot {
        guard let member = catalog.members.first(where: { $0.number == number }) else {
            throw AppError("there is no partition \(number)")
        }
        return try await snapshot(of: number, at: member.location(first: firstLocation))
    }

    func snapshot(of number: Int, at location: DataLocation) async throws -> PartitionSnapshot {
        let stored: StoredDatabase = try await StoredDatabase(
            layout.controlSchema.inPartition(number), of: layout, at: location
        ).followingMoves()
        defer { stored.close() }
        guard try await stored.fenceRow()?.identity == catalog.identity else {
            throw AppError("\(stored) does not have the data of partition \(number)")
        }
        return try await stored.database.read { try PartitionSnapshot.read($0) }
    }

    /// Returns those of the partitions that can be read, and adopts the newest catalog that they know.
    @discardableResult
    func readSnapshots(_ numbers: [Int]) async throws -> [Int: PartitionSnapshot] {
        let results: [PartitionSnapshot?] = try await numbers.mapConcurrently { number in
            try? await Deadline.within(Self.snapshotTimeout) { try await self.snapshot(of: number) }
        }
        try Task.checkCancellation()
        var found: [Int: PartitionSnapshot] = [:]
        for (number, snapshot) in zip(numbers, results) {
            found[number] = snapshot
            if let copy = snapshot?.catalog { learn(copy) }
        }
        return found
    }

    /// Replaces the first partition's catalog with a later version that its database has lost.
    func giveBack(_ newer: PartitionCatalog) async throws {
        let replaced: Int? = try await control.transaction { connection in
            guard let stored = try PartitionCatalog.read(connection), newer.succeeds(stored) else { return nil }
            try newer.replace(in: PartitionCatalog.table, connection)
            return stored.version
        }
        guard let replaced else { return }
        Logger(label: layout.application).error(
            "partition 1 has lost its last commits; its catalog was restored",
            metadata: ["found": "\(replaced)", "version": "\(newer.version)"])
    }

    /// Reads the catalog if the first partition responds in time. Others must be able to run without it.
    func refreshIfAvailable() async {
        _ = try? await Deadline.within(Self.snapshotTimeout) { try await self.refresh() }
    }
}
