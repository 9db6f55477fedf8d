/// Copies one component's rows from one source: by a scan of each group, and from the log of changes.
actor ComponentCopy {
    struct Progress: Sendable {
        /// The number of IDs that the scan has read.
        let scanned: Int
        /// The number of log entries that were applied, or nil if the scan or the log has more.
        let lag: Int?
    }

    private static let minLogPage: Int = 2_000
    private static let maxLogPage: Int = 64_000
    /// The name of the log's cursor. That of a scan has the name of its group, and no ID once the scan is complete.
    private static let logCursor: String = ""

    private let number: Int
    private let rows: PartitionRows
    private let source: PartitionRows.Component
    private let target: any SQLDatabase
    private let groups: [GroupCopy]
    private var position: Int = 0
    private var scans: [String: RowID?] = [:]
    private var logPage: Int = minLogPage

    /// - Parameter rows: all tables of the source, which is the partition `number`.
    init(_ source: PartitionRows.Component, of rows: PartitionRows, number: Int, to target: PartitionRows.Component)
        async throws
    {
        self.number = number
        self.rows = rows
        self.source = source
        self.target = target.database
        // Keyed rows may refer to those that are everywhere.
        groups = try (source.groups.filter { !$0.isKeyed } + source.groups.filter(\.isKeyed)).map {
            try GroupCopy($0, to: target)
        }
        let cursors: SQLQuery = "SELECT name, id, position FROM apus_partition_cursors WHERE source = \(number)"
        for row in try await target.database.query(cursors) {
            scans.updateValue(try row.decode(at: 1, as: RowID?.self), forKey: try row.decode(at: 0))
            position = max(position, try row.decode(at: 2))
        }
    }

    /// Copies a page of the scan and one of the log, and stores the cursors in the same transaction.
    func advance(_ arriving: Set<Int>) async throws -> Progress {
        let group: StoredGroup? = groups.map(\.source).first { scans[$0.name] != .some(nil) }
        let name: String = group?.name ?? Self.logCursor
        let last: RowID? = scans[name] ?? nil
        let scanned: [RowID] =
            if let group { try await source.database.read { try group.ids(after: last, $0) } } else { [] }
        let page = group?.isKeyed == false ? ChangeCapture.Page(end: position) : try await log(after: position)
        let count: Int = page.end - position
        guard group != nil || count > 0 else { return Progress(scanned: 0, lag: 0) }

        // Larger pages outrun the writers, and include the change that frees a unique value after a violation.
        let isFull: Bool = count == logPage
        logPage = min(max(2 * count, Self.minLogPage), Self.maxLogPage)
        let next: RowID? = scanned.count == StoredGroup.pageSize ? scanned.last : nil
        let cursor: SQLQuery = """
            INSERT INTO apus_partition_cursors (source, name, id, position) VALUES (\(number), \(name), \(next), \(page.end))
            ON CONFLICT (source, name) DO UPDATE SET id = excluded.id, position = excluded.position
            """
        try await copy(page, scanned: [name: scanned], of: arriving, arriving: arriving, cursors: [cursor])
        position = page.end
        scans.updateValue(next, forKey: name)
        return Progress(scanned: scanned.count, lag: group != nil || isFull ? nil : count)
    }

    /// Applies the rest of the log to released slots. The cursor stays, because the other slots need these entries too.
    func complete(_ released: Set<Int>, arriving: Set<Int>) async throws {
        // A new version of the application may have added a group since the release.
        while groups.contains(where: { scans[$0.source.name] != .some(nil) }) { _ = try await advance(arriving) }
        var start: Int = position
        while true {
            let page = try await log(after: start, limit: Self.maxLogPage)
            if page.end > start { try await copy(page, of: released, arriving: arriving) }
            guard page.end - start == Self.maxLogPage else { return }
            start = page.end
        }
    }

    private func log(after start: Int, limit: Int? = nil) async throws -> ChangeCapture.Page {
        try await source.database.read { [source, limit = limit ?? logPage] in
            try ChangeCapture.read(after: start, limit: limit, in: source.stored, $0)
        }
    }

    private func copy(
        _ page: ChangeCapture.Page, scanned: [String: [RowID]] = [:], of slots: Set<Int>, arriving: Set<Int>,
        cursors: [SQLQuery] = []
    ) async throws {
        let ids: [String: [RowID]] = page.ids.merging(scanned) { Array(Set($0 + $1)) }
        var inherited: [String: [RowID: StoredGroup.Owner]] = [:]
        for group in source.groups where group.hasParent {
            inherited[group.name] = try await rows.owners(of: ids[group.name] ?? [], in: group, of: source)
        }
        let items: [[GroupCopy.Item]] = try await source.database.read { [groups, inherited] connection in
            try groups.map {
                try $0.read(ids[$0.source.name] ?? [], inherited: inherited[$0.source.name], of: slots, connection)
            }
        }
        try await target.transaction { [groups] connection in
            for (group, items) in zip(groups, items) {
                let changed: [RowID] = page.ids[group.source.name] ?? []
                try group.write(items, changed: changed, of: slots, arriving: arriving, connection)
            }
            try connection.execute(each: cursors)
        }
    }
}
