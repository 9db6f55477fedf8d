/// Copies one component's rows from one source: by a scan of each group, and from the log of changes.
actor ComponentCopy {
    struct Progress: Sendable {
        let scanned: Int
        /// The number of log entries that were applied, or nil if the scan or the log has more.
        let lag: Int?
    }

    private static let minLogPage: Int = 2_000
    private static let maxLogPage: Int = 32_000
    /// The pages of large IDs that are copied between two reads of the log.
    private static let pagesPerRound: Int = 8

    private let number: Int
    private let rows: PartitionRows
    private let source: PartitionRows.Component
    private let target: PartitionRows.Component
    private let groups: [GroupCopy]
    /// Nil while the source does not log the changes of its present schema.
    private let log: String?
    private var cursors: CopyCursors
    private var storedCursors: CopyCursors?
    private var logPage: Int = minLogPage
    private var largeIDs: [KeyCopy] = []

    /// - Parameter rows: all tables of the source, which is the partition `number`.
    /// - Throws: `AppError` unless both databases have the schema of this program.
    init(_ source: PartitionRows.Component, of rows: PartitionRows, number: Int, to target: PartitionRows.Component)
        async throws
    {
        try source.checkSchema(equals: target)
        let fences: String = StoredGroup.fences.tables[0].name
        if source.groups.contains(where: { $0.name == fences }), !target.groups.contains(where: { $0.name == fences }) {
            try await target.database.migrate([.fences])
            throw SQLError(.unavailable, "the schema of \(target.stored) has changed")
        }
        self.number = number
        self.rows = rows
        self.source = source
        self.target = target
        // Keyed rows may refer to those that are everywhere.
        groups = try (source.groups.filter { !$0.isKeyed } + source.groups.filter(\.isKeyed)).map {
            try GroupCopy($0, to: target)
        }
        let (log, end): (String?, Int) = try await source.read {
            try (ChangeCapture.identity(of: source, $0), ChangeCapture.end($0))
        }
        self.log = log
        let found: CopyCursors = try await target.read { try CopyCursors(of: number, $0) }
        cursors = found.position <= end ? found : CopyCursors()
        storedCursors = found
    }

    /// Copies a page of the scan and one of the log.
    func advance(_ arriving: Set<Int>) async throws -> Progress {
        guard let log else {
            throw SQLError(
                .unavailable, "partition \(number) does not log its changes yet; its owner may run another version")
        }
        if !cursors.describe(arriving, in: log) { try await restart(arriving, log: log) }
        largeIDs.removeAll { !arriving.contains($0.id.slot) }
        let group: StoredGroup? = largeIDs.contains { $0.needsScan && !$0.isPostponed } ? nil : unscanned
        let last: RowID? = group.flatMap { cursors.scans[$0.name] ?? nil }
        let scanned: [RowID] = if let group { try await source.read { try group.ids(after: last, $0) } } else { [] }
        let page: ChangeCapture.Page =
            group?.isKeyed == false
            ? .init(end: cursors.position) : try await read(after: cursors.position, limit: logPage)
        let count: Int = page.end - cursors.position

        // Larger pages outrun the writers, and include the change that frees a unique value after a violation.
        let isFull: Bool = count == logPage
        logPage = min(max(2 * count, Self.minLogPage), Self.maxLogPage)
        try await copy(page, scanned: group.map { [$0.name: scanned] } ?? [:], of: arriving, arriving: arriving)
        cursors.position = page.end
        if let group {
            cursors.scans.updateValue(scanned.count == StoredGroup.pageSize ? scanned.last : nil, forKey: group.name)
        }
        try await advance(largeIDs.filter { !$0.isPostponed }, hasWholeLog: !isFull)
        if largeIDs.isEmpty { try await store(cursors) }
        let isBehind: Bool = group != nil || unscanned != nil || isFull || largeIDs.contains { !$0.isPostponed }
        return Progress(scanned: scanned.count, lag: isBehind ? nil : count)
    }

    /// Completes the copy of released slots. The cursors stay, because the other slots need the same entries of the log.
    func complete(_ released: Set<Int>, arriving: Set<Int>) async throws {
        if let log, cursors.describe(arriving, in: log), unscanned == nil {
            var start: Int = cursors.position
            while true {
                let page: ChangeCapture.Page = try await read(after: start, limit: Self.maxLogPage)
                try await copy(page, of: released, arriving: arriving)
                guard page.end - start == Self.maxLogPage else { break }
                start = page.end
            }
        } else {
            try await copyAnew(released, arriving: arriving)
        }
        while case let own = largeIDs.filter({ released.contains($0.id.slot) }), !own.isEmpty {
            try await advance(own, hasWholeLog: true)
        }
        guard source.stored.isOnServer, target.stored.isOnServer else { return }
        try await source.read { try SequenceCopy($0) }.write(to: target)
    }

    private var unscanned: StoredGroup? { groups.map(\.source).first { cursors.scans[$0.name] != .some(nil) } }

    /// Deletes all copies, because the log may lack changes of them, or a migration has changed them in another way than their originals.
    private func restart(_ arriving: Set<Int>, log: String) async throws {
        try await forget()
        try await target.discardCopies(of: arriving)
        cursors = CopyCursors(log: log, slots: arriving, position: try await source.read { try ChangeCapture.end($0) })
    }

    /// Copies frozen slots without the log, so that they need not wait for the scan of all others.
    private func copyAnew(_ released: Set<Int>, arriving: Set<Int>) async throws {
        try await forget()
        try await target.discardCopies(of: released)
        for group in groups.map(\.source) {
            var ids: [RowID] = []
            repeat {
                ids = try await source.read { [last = ids.last] in try group.ids(after: last, $0) }
                try await copy(.init(end: 0), scanned: [group.name: ids], of: released, arriving: arriving)
            } while ids.count == StoredGroup.pageSize
        }
    }

    private func forget() async throws {
        cursors = CopyCursors()
        largeIDs = []
        try await store(cursors)
    }

    private func advance(_ copies: [KeyCopy], hasWholeLog: Bool) async throws {
        for copy in copies { try await copy.applyChanges(hasWholeLog: hasWholeLog) }
        for _ in 0..<Self.pagesPerRound {
            guard let copy = copies.first(where: \.needsScan) else { break }
            // After a crash during the repair, only a new scan would find that the copy is incomplete.
            if copy.needsRepair { try await store(CopyCursors()) }
            guard try await copy.scan() else { break }
        }
        largeIDs.removeAll { $0.isIdle }
    }

    private func store(_ new: CopyCursors) async throws {
        guard new != storedCursors else { return }
        // After an error, the commit may still have happened.
        storedCursors = nil
        try await target.database.transaction { [number] in try new.write(for: number, $0) }
        storedCursors = new
    }

    private func read(after start: Int, limit: Int) async throws -> ChangeCapture.Page {
        try await source.read { [source] in try ChangeCapture.read(after: start, limit: limit, of: source, $0) }
    }

    /// Copies the small IDs in pages, and hands the large ones to a `KeyCopy`.
    private func copy(
        _ page: ChangeCapture.Page, scanned: [String: [RowID]] = [:], of slots: Set<Int>, arriving: Set<Int>
    ) async throws {
        var rest: [[RowID]] = groups.map {
            Array(page.ids[$0.source.name, default: []].union(scanned[$0.source.name] ?? []))
        }
        var inherited: [String: [RowID: StoredGroup.Owner]] = [:]
        for (group, ids) in zip(groups.map(\.source), rest) where group.hasParent {
            inherited[group.name] = try await rows.owners(of: ids, in: group, of: source)
        }
        var begun: Int = 0
        while rest.contains(where: { !$0.isEmpty }) {
            let pages: [GroupCopy.Page] = try await source.read { [groups, inherited, rest] connection in
                var pages: [GroupCopy.Page] = []
                for (group, ids) in zip(groups, rest) where pages.last?.rest.isEmpty != false {
                    pages.append(try group.read(ids, inherited: inherited[group.source.name], of: slots, connection))
                }
                return pages
            }
            let changed: [[RowID]] = zip(groups, pages).enumerated().map { index, pair in
                let logged: Set<RowID> = page.ids[pair.0.source.name] ?? []
                // Where IDs can share a unique value, all outdated copies must go before the first page is inserted.
                return pair.0.source.isIDTheKey
                    ? pair.1.covered.filter { logged.contains($0) && slots.contains($0.slot) }
                    : index < begun ? [] : Array(logged)
            }
            begun = max(begun, pages.count)
            if zip(pages, changed).contains(where: { !$0.items.isEmpty || !$1.isEmpty }) {
                try await target.write { [groups] connection in
                    for (index, page) in pages.enumerated() {
                        try groups[index].write(
                            page.items, changed: changed[index], of: slots, arriving: arriving, connection)
                    }
                }
            }
            for (index, read) in pages.enumerated() {
                rest[index] = read.rest
                let name: String = groups[index].source.name
                note(read, of: groups[index], in: slots, changed: page.rows[name] ?? [:], scanned: scanned[name] ?? [])
            }
        }
    }

    private func note(
        _ page: GroupCopy.Page, of group: GroupCopy, in slots: Set<Int>, changed: [RowID: [RowKey]], scanned: [RowID]
    ) {
        func isOwn(_ copy: KeyCopy) -> Bool { copy.group.source.name == group.source.name }
        // An ID that has become small was copied whole.
        largeIDs.removeAll { isOwn($0) && slots.contains($0.id.slot) && page.covered.contains($0.id) }
        for id in page.large {
            let known: KeyCopy? = largeIDs.first { isOwn($0) && $0.id == id }
            let copy: KeyCopy = known ?? KeyCopy(id, of: group, from: source, to: target)
            if known == nil { largeIDs.append(copy) }
            if scanned.contains(id) { copy.invalidate(needsRepair: false) } else { copy.note(changed[id] ?? []) }
        }
    }
}
