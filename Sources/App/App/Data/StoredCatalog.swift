/// The open control database of the first partition, and the catalog that it had when it was opened.
struct StoredCatalog: Sendable {
    let control: StoredDatabase
    let catalog: PartitionCatalog

    /// Returns nil for data without partitions.
    ///
    /// - Parameters:
    ///   - databases: main databases, which are checked against the catalog.
    ///   - isGivenUp: returns whether the operator accepts the loss of the file with this name.
    init?(beside databases: [StoredDatabase], isGivenUp: (String) -> Bool = { _ in false }) async throws {
        let own = databases.filter { $0.schema.partitioning != nil }
        guard let first = own.first else { return nil }
        let layout = first.layout
        // Another process may be partitioning the data. It writes the catalog first, so that is read last.
        var rows: [PartitionFence.Row?] = []
        for stored in own { rows.append(try await stored.fenceRow()) }
        let control = try await StoredDatabase.existing(layout.controlSchema, of: layout, at: first.location)?
            .followingMoves()
        var isAccepted = false
        defer { if !isAccepted { control?.close() } }
        guard let control, let catalog = try await control.database.read({ try PartitionCatalog.read($0) }) else {
            guard rows.contains(where: { $0 != nil }) else { return nil }
            throw AppError(
                "\(layout.name(of: layout.controlSchema, at: first.location)) is missing or empty in \(first.location), "
                    + "whose data is partitioned; \(layout.restoreAdvice)")
        }
        for (stored, row) in zip(own, rows) {
            let mayJoin =
                catalog.members.count == 1 || !catalog.components.contains(stored.schema.name)
                || isGivenUp(stored.fileName)
            guard row.map({ $0.identity == catalog.identity && $0.number == 1 }) ?? mayJoin else {
                throw AppError(
                    "\(stored) and \(control) do not belong together, so one was replaced; \(layout.restoreAdvice)")
            }
        }
        try await PartitionOrigin.checkIsNoCopy(control, with: catalog)
        isAccepted = true
        self.control = control
        self.catalog = catalog
    }

    func current() async throws -> PartitionCatalog {
        try await control.database.read { try PartitionCatalog.read($0) } ?? catalog
    }

    func open(_ member: PartitionCatalog.Member) async throws -> [StoredDatabase] {
        try await control.layout.open(member, of: catalog, first: control.location, for: .maintenance)
    }
}

extension StoredDatabase {
    /// Whether this database holds the slots of a partition, and not the tables of a component.
    var isControl: Bool { schema.partitioning != nil && schema.name == DataLayout.controlName }
    var hasCatalog: Bool { isControl && schema.partition == 1 }

    /// Returns whether this database belongs to a partition.
    ///
    /// - Throws: `SQLError`.
    package func isPartitioned() async throws -> Bool { try await fenceRow() != nil }
}
