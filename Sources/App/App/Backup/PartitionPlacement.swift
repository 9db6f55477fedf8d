import ArgumentParser

/// The flags of a restore that put partitions at other locations than the first.
struct RestoreOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Restore a partition to its own directory or postgres:// URL; may be repeated.",
            discussion: "Default: all partitions are restored beside the first.", valueName: "number=location"))
    var partition: [String] = []

    /// Creates the options for the argument parser. Use them as an `@OptionGroup`.
    init() {}

    /// Returns the locations by the number of the partition.
    ///
    /// - Throws: `AppError.invalid`, which never quotes the text: it may hold a password.
    func locations() throws -> [Int: DataLocation] {
        try DataLocation.byPartition(partition, from: "--partition")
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
        if try copy.tables(connection).contains(OwnerRoster.table) {
            try connection.execute("DELETE FROM apus_partition_processes")
        }
        if try copy.tables(connection).contains(PartitionOrigin.table) {
            try connection.execute("DELETE FROM apus_partition_origin")
        }
        catalog.identity = identity
        for index in catalog.members.indices {
            catalog.members[index].address = locations[catalog.members[index].number]?.secretText
        }
        try catalog.write(connection)
    }
}
