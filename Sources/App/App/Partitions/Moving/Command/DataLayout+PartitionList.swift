import ApusText

extension DataLayout {
    /// Returns a table with the location, slots, epoch and progress of each partition, including unreachable ones.
    ///
    /// - Throws: `AppError` if the data is not partitioned; `SQLError` if the first partition is unreachable.
    public func describePartitions(_ settings: DataSettings) async throws -> String {
        let partitions = try await PartitionSet(existing: self, settings: settings)
        defer { partitions.control.close() }
        let rows: [[String]] = try await partitions.catalog.members.mapConcurrently { member in
            let status = await PartitionObserver(member, of: partitions).status(in: partitions.catalog)
            let figures: [String] = [status.slots?.description ?? "-", status.epoch?.description ?? "-"]
            return [String(status.number), status.location] + figures + [status.progress]
        }
        let header: [String] = ["PARTITION", "LOCATION", "SLOTS", "EPOCH", "STATE"]
        return TextTable.lines([header] + rows, textColumns: header.count).joined(separator: "\n")
    }
}
