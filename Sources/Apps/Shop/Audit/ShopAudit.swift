import ApusApp

/// The audit of one shop, or of its sites. It pages through one snapshot of each, and keeps only totals and findings.
struct ShopAudit: Sendable {
    private(set) var reports: [AuditReport]
    /// The checks between sites, or nil for one location.
    private(set) var sites: SitesAudit?

    /// - Parameters:
    ///   - gone: the sites whose data no longer exists.
    ///   - pageSize: the number of rows that are read from a table at a time.
    /// - Throws: `AppError` or `SQLError` if the data cannot be read.
    static func run(at locations: [DataLocation], gone: [String] = [], pageSize: Int = 1000) async throws -> ShopAudit {
        func open(after snapshots: [AuditSnapshot]) async throws -> ShopAudit {
            guard snapshots.count < locations.count else {
                return try await ShopAudit(snapshots, gone: gone, pageSize: pageSize)
            }
            return try await AuditSnapshot.open(at: locations[snapshots.count]) {
                try await open(after: snapshots + [$0])
            }
        }
        return try await open(after: [])
    }

    init(_ snapshots: [AuditSnapshot], gone: [String], pageSize: Int) async throws {
        func read(_ excerpt: (AuditSnapshot) async throws -> Books) async throws -> [Books] {
            var excerpts: [Books] = []
            for snapshot in snapshots { excerpts.append(try await excerpt(snapshot)) }
            return excerpts
        }
        reports = snapshots.map { _ in AuditReport() }
        let stock = try await read { try await $0.stock() }
        add(stock)
        if snapshots.count > 1 {
            sites = try SitesAudit(zip(snapshots, stock).map { ("\($0.location)", $1) }, gone: gone)
        }

        let databases = snapshots.flatMap(\.databases)
        try await AuditRange.forEach(over: AuditSnapshot.orderIndexes, in: databases, pageSize: pageSize) { range in
            add(try await read { try await $0.records(in: range) })
        }
        // Two orders with one key can have distant IDs, and be on different shards or sites.
        try await AuditRange.forEach(over: AuditSnapshot.keyIndexes, in: databases, pageSize: pageSize) { range in
            addKeys(try await read { try await $0.keys(in: range, withCopies: snapshots.count > 1) })
        }
        guard snapshots.contains(where: { !$0.map.partitions.isEmpty }) else { return }
        try await AuditRange.forEach(over: [AuditSnapshot.cartIndex], in: databases, pageSize: pageSize) { range in
            add(try await read { try await $0.carts(in: range) })
        }
    }

    private mutating func add(_ excerpts: [Books]) {
        for (index, excerpt) in excerpts.enumerated() { reports[index].add(excerpt) }
        sites?.add(excerpts)
    }

    private mutating func addKeys(_ excerpts: [Books]) {
        for (index, excerpt) in excerpts.enumerated() { reports[index].addKeys(excerpt) }
        sites?.addKeys(excerpts)
    }
}
