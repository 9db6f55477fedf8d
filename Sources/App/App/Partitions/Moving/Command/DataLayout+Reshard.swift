extension DataLayout {
    private static let pollInterval: Duration = .milliseconds(100)
    private static let pollsPerReport: Int = 10

    /// Adds or removes partitions while the application runs, and returns when all slots have moved.
    ///
    /// The owners of the partitions do the work, so it continues if this call ends early. Repeating the call is harmless.
    ///
    /// - Parameter report: is called with each line of progress, including the reason of a stall.
    /// - Throws: `AppError`, `SQLError` or `ValidationError` if the resharding cannot begin; afterwards only `CancellationError`.
    public func reshard(_ settings: DataSettings, _ options: ReshardOptions, report: (String) -> Void) async throws {
        try options.validate()
        let partitions = try await PartitionSet(existing: self, settings: settings)
        defer { partitions.control.close() }
        try await ReshardPlanner(partitions).submit(options, report: report)
        let catalog: PartitionCatalog = partitions.catalog
        let result: String =
            "The partitions are: \(Set(catalog.goal).sorted().map(String.init).joined(separator: ", "))."
        guard catalog.isResharding else { return report("Nothing to do. \(result)") }
        report(
            "Moving \(catalog.movingSlots().count) of \(catalog.goal.count) slots. This continues if the command is "
                + "interrupted; `\(application) reshard` follows it again.")
        try await follow(catalog, of: partitions, report: report)
        for member in catalog.members where !catalog.goal.contains(member.number) {
            report("Partition \(member.number) was removed. " + (await remains(of: member, in: partitions)))
        }
        report("The resharding is complete. \(result)")
    }

    private func follow(_ catalog: PartitionCatalog, of partitions: PartitionSet, report: (String) -> Void) async throws
    {
        let involved: [Int] = [1] + catalog.participants
        let observers: [PartitionObserver] = catalog.members.filter { involved.contains($0.number) }
            .map { PartitionObserver($0, of: partitions) }
        var shown: [Int: String] = [:]
        for poll in 1... {
            try await Task.sleep(for: Self.pollInterval)
            // An outage shows in the status of the first partition.
            let refreshed = try? await Deadline.within(.seconds(5)) { try await partitions.refresh() }
            let current: PartitionCatalog = partitions.catalog
            guard current.origin == catalog.origin, current.goal == catalog.goal else { return }
            guard refreshed == nil || poll.isMultiple(of: Self.pollsPerReport) else { continue }
            let statuses = try await observers.mapConcurrently { await $0.status(in: current) }
            try Task.checkCancellation()
            for status in statuses where shown.updateValue(status.progress, forKey: status.number) != status.progress {
                report("Partition \(status.number): \(status.progress)")
            }
        }
    }

    /// Names the databases of a removed partition. They are not dropped, because its last owner may still have them open.
    private func remains(of member: PartitionCatalog.Member, in partitions: PartitionSet) async -> String {
        do {
            let databases = try await open(
                member, of: partitions.catalog, first: partitions.firstLocation, for: .maintenance)
            defer { for stored in databases { stored.close() } }
            let leftovers: [String] = try await PartitionRows(databases).leftovers()
            let names: String = databases.map { $0.isOnServer ? $0.namespace : $0.fileName }.joined(separator: ", ")
            return "Its databases in \(databases[0].location) can be deleted: \(names)."
                + leftovers.map { "\nCheck this first: \($0)." }.joined()
        } catch {
            return "Its databases are no longer used, and could not be inspected: \(error)"
        }
    }
}
