extension DataLayout {
    private static let pollInterval: Duration = .milliseconds(100)
    private static let pollsPerReport: Int = 10

    /// Adds or removes partitions while the application runs, or cancels that, and returns when all slots are at rest.
    ///
    /// The owners of the partitions do the work, so it continues if this call ends early. Repeating the call is harmless.
    ///
    /// - Parameter report: is called with each line of progress, including the reason of a stall.
    /// - Throws: `AppError`, `SQLError` or `ValidationError` if the resharding cannot begin or be cancelled. Afterwards
    ///   `CancellationError`, or `AppError` if another call has cancelled the resharding, or if a removed partition
    ///   keeps rows of keys.
    package func reshard(_ settings: DataSettings, _ options: ReshardOptions, report: (String) -> Void) async throws {
        try options.validate()
        let partitions = try await PartitionSet(existing: self, settings: settings)
        defer { partitions.control.close() }
        if options.forgetStandbys {
            try await partitions.forgetStandbys()
            report("Reshardings no longer wait for the standbys that are disconnected now.")
        }
        if options.cancel {
            try await ReshardCanceller(partitions: partitions).submit(acceptsLoss: options.acceptLoss, report: report)
        } else if options.acceptLoss {
            try await partitions.acceptLosses(report: report)
            guard partitions.catalog.isResharding else { return report("No slot of a reachable partition is waiting.") }
        } else {
            try await ReshardPlanner(partitions, additions: options.add).submit(options, report: report)
        }
        let catalog: PartitionCatalog = partitions.catalog
        guard catalog.isResharding else { return report("Nothing to do. \(Self.list(catalog.goal))") }
        let count: String = "\(catalog.movingSlots().count) of \(catalog.goal.count) slots"
        let work: String =
            catalog.cancellation?.isDecided == true ? "Undoing all moves except those of \(count)" : "Moving \(count)"
        report("\(work). This continues if the command is interrupted; `\(application) reshard` follows it again.")
        let last: PartitionCatalog = try await follow(catalog, of: partitions, report: report)
        let result: [Int] = partitions.catalog.origin
        for member in partitions.catalog.members where !catalog.movingSlots(to: member.number).isEmpty {
            await reportMisplacedRows(of: member.number, in: partitions, report: report)
        }
        var leftovers: [PartitionRows.Leftover] = []
        for member in last.members where !result.contains(member.number) {
            leftovers += await reportRemoval(of: member, in: partitions, report: report)
        }
        guard catalog.cancellation != nil || result == catalog.goal else {
            throw AppError("another command has cancelled the resharding. \(Self.list(result))")
        }
        report("The resharding is \(catalog.cancellation == nil ? "complete" : "cancelled"). \(Self.list(result))")
        guard leftovers.allSatisfy({ $0.kind == .keyless }) else {
            throw AppError(
                "a removed partition has rows that have not moved; save them before you delete its databases"
            )
        }
    }

    private static func list(_ homes: [Int]) -> String {
        "The partitions are: \(Set(homes).sorted().map(String.init).joined(separator: ", "))."
    }

    /// Returns the last version of the catalog that was seen before the resharding ended.
    private func follow(_ catalog: PartitionCatalog, of partitions: PartitionSet, report: (String) -> Void) async throws
        -> PartitionCatalog
    {
        var last: PartitionCatalog = catalog
        let involved: [Int] = [1] + catalog.participants
        var observers: [Int: PartitionObserver] = [:]
        for member in catalog.members where involved.contains(member.number) {
            observers[member.number] = PartitionObserver(member, of: partitions)
        }
        var shown: [Int: String] = [:]
        for poll in 1... {
            try await Task.sleep(for: Self.pollInterval)
            // An outage shows in the status of the first partition.
            let refreshed = try? await Deadline.within(.seconds(5)) { try await partitions.refresh() }
            let current: PartitionCatalog = partitions.catalog
            guard current.isResharding, current.startVersion == catalog.startVersion,
                current.cancellation != nil || current.goal == catalog.goal
            else { break }
            last = current
            guard refreshed == nil || poll.isMultiple(of: Self.pollsPerReport) else { continue }
            let statuses = try await observers.filter { current.members.map(\.number).contains($0.key) }
                .sorted { $0.key < $1.key }.map(\.value).mapConcurrently { await $0.status(in: current) }
            try Task.checkCancellation()
            for status in statuses where shown.updateValue(status.progress, forKey: status.number) != status.progress {
                report("Partition \(status.number): \(status.progress)")
            }
        }
        return last
    }

    private func reportMisplacedRows(of number: Int, in partitions: PartitionSet, report: (String) -> Void) async {
        // The resharding has ended, and `partitions` lists the rows of a partition that is unreachable now.
        guard let databases = try? await partitions.open(number, for: .maintenance) else { return }
        defer { for stored in databases { stored.close() } }
        let losses: [SlotLoss]? = try? await databases[0].database.read { try SlotLoss.read($0) }
        for loss in losses ?? [] where loss.kind == .misplaced { report("Partition \(number): \(loss).") }
    }

    /// Names the databases of a removed partition, and returns the rows that they keep.
    ///
    /// They are not dropped, because the partition's last owner may still have them open.
    private func reportRemoval(
        of member: PartitionCatalog.Member, in partitions: PartitionSet, report: (String) -> Void
    ) async -> [PartitionRows.Leftover] {
        let removal: String = "Partition \(member.number) was removed."
        do {
            let databases = try await open(
                member, of: partitions.catalog, first: partitions.firstLocation, for: .maintenance)
            defer { for stored in databases { stored.close() } }
            let leftovers: [PartitionRows.Leftover] = try await PartitionRows(databases).leftovers()
            let names: String = databases.map { $0.isOnServer ? $0.namespace : $0.fileName }.joined(separator: ", ")
            let verdict: String = leftovers.isEmpty ? "can be deleted" : "still have rows"
            report("\(removal) Its databases in \(databases[0].location) \(verdict): \(names).")
            for leftover in leftovers { report("Check this first: \(leftover).") }
            return leftovers
        } catch {
            report("\(removal) Its databases are no longer used, and could not be inspected: \(error)")
            return []
        }
    }
}
