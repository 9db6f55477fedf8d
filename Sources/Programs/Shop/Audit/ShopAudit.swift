import ApusApp

/// Audits the data at one or more locations. It pages through a snapshot of each, and keeps only totals and findings.
struct ShopAudit: Sendable {
    enum Page: Sendable {
        case stock
        case orders(AuditRange)
        case keys(AuditRange)
    }

    /// Receives each page with its excerpt of every snapshot. The stock page comes first, also after a restart.
    typealias Observer = (Page, [AuditExcerpt], [AuditSnapshot]) async throws -> Void

    private(set) var reports: [AuditReport]

    /// - Parameter pageSize: the number of rows that are read from a table at a time.
    /// - Throws: `AppError` or `SQLError` if the data cannot be read.
    static func run(at locations: [DataLocation], pageSize: Int = 1000, observe: @escaping Observer = { _, _, _ in })
        async throws -> ShopAudit
    {
        func open(after snapshots: [AuditSnapshot]) async throws -> ShopAudit {
            guard snapshots.count < locations.count else {
                return try await ShopAudit(snapshots, pageSize: pageSize, observe: observe)
            }
            return try await AuditSnapshot.open(at: locations[snapshots.count]) {
                try await open(after: snapshots + [$0])
            }
        }
        return try await open(after: [])
    }

    init(_ snapshots: [AuditSnapshot], pageSize: Int, observe: @escaping Observer = { _, _, _ in }) async throws {
        func read(_ page: Page?, _ excerpt: (AuditSnapshot) async throws -> AuditExcerpt) async throws -> [AuditExcerpt]
        {
            var excerpts: [AuditExcerpt] = []
            for snapshot in snapshots { excerpts.append(try await excerpt(snapshot)) }
            if let page { try await observe(page, excerpts, snapshots) }
            return excerpts
        }
        reports = snapshots.map { _ in AuditReport() }
        add(try await read(.stock) { try await $0.stock() })

        let databases = snapshots.flatMap(\.databases)
        try await AuditRange.forEach(over: AuditSnapshot.orderIndexes, in: databases, pageSize: pageSize) { range in
            add(try await read(.orders(range)) { try await $0.records(in: range) })
        }
        // Two orders with one key can have distant IDs, and be in different databases.
        try await AuditRange.forEach(over: AuditSnapshot.keyIndexes, in: databases, pageSize: pageSize) { range in
            let excerpts: [AuditExcerpt] = try await read(.keys(range)) { try await $0.keys(in: range) }
            for (index, excerpt) in excerpts.enumerated() { reports[index].addKeys(excerpt) }
        }
        guard snapshots.contains(where: { !$0.map.partitions.isEmpty }) else { return }
        try await AuditRange.forEach(over: [AuditSnapshot.cartIndex], in: databases, pageSize: pageSize) { range in
            add(try await read(nil) { try await $0.carts(in: range) })
        }
    }

    private mutating func add(_ excerpts: [AuditExcerpt]) {
        for (index, excerpt) in excerpts.enumerated() { reports[index].add(excerpt) }
    }
}
