import ApusText

extension DataLayout {
    private static let maxStateWidth: Int = 30

    /// Returns a table with the location, slots, epoch, state and owner of each partition, including unreachable ones.
    ///
    /// The state gives the progress of a resharding, and the reason why a partition or some of its slots are not served.
    /// A line follows for each loss of commits that the operator has not accepted.
    ///
    /// - Throws: `AppError` if the data is not partitioned; `SQLError` if the first partition is unreachable.
    package func describePartitions(_ settings: DataSettings) async throws -> String {
        let partitions = try await PartitionSet(existing: self, settings: settings)
        defer { partitions.control.close() }
        let catalog: PartitionCatalog = partitions.catalog
        let observers: [PartitionObserver] = catalog.members.map { PartitionObserver($0, of: partitions) }
        var statuses: [PartitionObserver.Status] = try await observers.mapConcurrently { await $0.inspect(in: catalog) }
        var unserved: Set<Int> = catalog.slots(servedByNoneOf: statuses)
        if !unserved.isEmpty, catalog.isResharding {
            // The slots may just have been switching.
            try await Task.sleep(for: .seconds(1))
            statuses = try await observers.mapConcurrently { await $0.inspect(in: catalog) }
            unserved.formIntersection(catalog.slots(servedByNoneOf: statuses))
        }
        let reports = try await OwnerRoster(set: partitions).reports()
        let rows: [[String]] = statuses.map { status in
            let ownership = PartitionOwnership(of: status.number, in: reports)
            let state: String = status.state(ownership, unserved: unserved.count { catalog.goal[$0] == status.number })
            let figures: [String] = [status.slots?.count.description ?? "-", status.epoch?.description ?? "-"]
            return [String(status.number), status.location] + figures + [state, ownership.owner]
        }
        let header: [String] = ["PARTITION", "LOCATION", "SLOTS", "EPOCH", "STATE", "OWNER"]
        // A long state shifts only its own owner, so that the other lines still fit a terminal.
        let table: [[String]] = ([header] + rows).map { row in
            row[4].count > Self.maxStateWidth ? Array(row.prefix(4)) + [""] : row
        }
        let lines: [String] = zip(TextTable.lines(table, textColumns: header.count), [header] + rows).map { line, row in
            row[4].count > Self.maxStateWidth ? "\(line)\(row[4])  \(row[5])" : line
        }
        let losses: [String] = statuses.flatMap { status in status.losses.map { "Partition \(status.number): \($0)." } }
        return (lines + losses).joined(separator: "\n")
    }
}

extension PartitionCatalog {
    /// Leaves out the slots that an unreachable partition may serve.
    fileprivate func slots(servedByNoneOf statuses: [PartitionObserver.Status]) -> Set<Int> {
        let reachable: Set<Int> = Set(statuses.filter { $0.slots != nil }.map(\.number))
        return Set(goal.indices.filter { reachable.contains(origin[$0]) && reachable.contains(goal[$0]) })
            .subtracting(statuses.compactMap(\.slots).joined())
    }
}

extension PartitionObserver.Status {
    fileprivate func state(_ ownership: PartitionOwnership, unserved: Int) -> String {
        guard slots != nil else { return progress + (ownership.isServed ? "; its owner still serves it" : "") }
        let causes: [String] = [ownership.cause, unserved > 0 ? "no partition serves \(unserved) of its slots" : nil]
            .compactMap(\.self)
        guard !causes.isEmpty else { return progress }
        return "unserved: " + causes.joined(separator: "; ") + "; \(progress)".trimmingPrefix("; stable")
    }
}
