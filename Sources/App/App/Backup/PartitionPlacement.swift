import ApusSQL
public import ArgumentParser

/// The flags of a restore that put partitions at other locations than the first.
public struct RestoreOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Restore a partition to its own directory or postgres:// URL; may be repeated.",
            discussion: "Default: all partitions are restored beside the first.", valueName: "number=location"))
    var partition: [String] = []

    public init() {}

    /// Returns the locations by the number of the partition.
    ///
    /// - Throws: `AppError.invalid`, which never quotes the text: it may hold a password.
    public func locations() throws -> [Int: DataLocation] {
        var locations: [Int: DataLocation] = [:]
        for text in partition {
            let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard parts.count == 2, let number = Int(parts[0]) else {
                throw AppError.invalid("--partition: write NUMBER=LOCATION, such as 2=postgres://db2/name")
            }
            guard locations[number] == nil else { throw AppError.invalid("--partition: \(number) is given twice") }
            locations[number] = try DataLocation(String(parts[1]), from: "--partition")
        }
        return locations
    }
}

/// The identity and the locations of the partitions in a backup or a restored copy, which must never reach the original's.
struct PartitionPlacement: Sendable {
    let identity: String
    /// Partitions without an entry are beside the first.
    var locations: [Int: DataLocation] = [:]

    /// Rewrites a database in the transaction that has copied it.
    func apply(to copy: StoredDatabase, _ connection: any SQLConnection) throws {
        if try copy.tables(connection).contains(PartitionFence.table) {
            try connection.execute("UPDATE apus_partition SET identity = \(identity)")
        }
        guard copy.isControl else { return }
        // The old addresses may have passwords, which must not stay in free pages.
        if !copy.isOnServer { _ = try connection.query("PRAGMA secure_delete = ON") }
        if try copy.tables(connection).contains(PartitionSnapshot.catalogTable) {
            try connection.execute("DELETE FROM \(raw: PartitionSnapshot.catalogTable)")
        }
        guard copy.hasCatalog, var catalog = try PartitionCatalog.read(connection) else { return }
        catalog.identity = identity
        for index in catalog.members.indices {
            catalog.members[index].address = locations[catalog.members[index].number]?.secretText
        }
        try catalog.write(connection)
    }
}
