/// Copies one large ID row by row: by a scan of its tables, and from the keys of the rows that change.
///
/// Its progress is in memory only, so `ComponentCopy` stores no cursor until every one is idle.
final class KeyCopy {
    private enum Phase {
        /// The target's rows may be incomplete, and must be deleted before a scan.
        case invalid
        case scanning(table: Int, RowScan)
        /// The target differs from the source only in the rows that have changed.
        case following
    }

    /// After so many conflicts in a row, later entries of the log are unlikely to resolve them.
    private static let maxFailures: Int = 4
    /// After so many scans, the writes will spoil the next one too, so it waits until the slot is frozen.
    private static let maxScans: Int = 3
    /// With more waiting keys, a new scan takes less memory.
    private static let maxChanged: Int = 100_000
    private static let conflicts: [SQLError.Code] = [.uniqueViolation, .foreignKeyViolation, .constraintViolation]

    let id: RowID
    let group: GroupCopy
    private let source: PartitionRows.Component
    private let target: PartitionRows.Component
    private var phase: Phase = .following
    /// The keys of the changed rows, each with its position in the order of the changes.
    private var changed: [RowKey: Int] = [:]
    private var changeCount: Int = 0
    private var blocked: Set<RowKey> = []
    private var failures: Int = 0
    private var scanFailures: Int = 0
    private var scans: Int = 0
    /// Whether the target's rows must be deleted for a reason that reading the log and the IDs again would not find.
    private(set) var needsRepair: Bool = false

    init(_ id: RowID, of group: GroupCopy, from source: PartitionRows.Component, to target: PartitionRows.Component) {
        self.id = id
        self.group = group
        self.source = source
        self.target = target
    }

    var needsScan: Bool { if case .following = phase { false } else { true } }
    var isIdle: Bool { !needsScan && changed.isEmpty }
    var isPostponed: Bool { if case .invalid = phase { scans >= Self.maxScans } else { false } }

    /// Starts again with a scan.
    ///
    /// - Parameter needsRepair: false if the scan of the IDs has asked for it.
    func invalidate(needsRepair: Bool = true) {
        if needsRepair { self.needsRepair = true }
        phase = .invalid
        changed = [:]
        blocked = []
        failures = 0
    }

    /// Notes keys from the log. One that has only the ID stands for all rows.
    func note(_ keys: [RowKey]) {
        if case .invalid = phase { return }
        guard keys.allSatisfy({ $0.values.count == group.locators[$0.table].parts.count }),
            changed.count + keys.count <= Self.maxChanged
        else { return invalidate() }
        add(keys)
    }

    /// Copies the next page of the scan. Returns false if a conflict has to wait for the log.
    func scan() async throws -> Bool {
        if case .invalid = phase {
            guard scans <= Self.maxScans + 1 else {
                throw SQLError(.constraintViolation, "the target rejects rows of a key in \(group.source.name)")
            }
            try await target.delete([id], from: group.target)
            needsRepair = false
            scans += 1
            phase = .scanning(table: 0, RowScan(0, of: group.source, id: id))
        }
        guard case .scanning(let index, let scan) = phase else { return true }
        let (batch, next, shared): (RowBatch, RowScan, [RowKey]) = try await source.read { [group] connection in
            var batch = RowBatch(of: group)
            var next: RowScan = scan
            let shared: [RowKey] = try batch.read(&next, of: index, connection)
            return (batch, next, shared)
        }
        do {
            if !batch.isEmpty { _ = try await batch.write(from: source, to: target) }
        } catch let error as SQLError where Self.conflicts.contains(error.code) {
            scanFailures += 1
            if scanFailures > 2 * Self.maxFailures { throw error }
            return false
        }
        scanFailures = 0
        add(shared)
        if !next.isFinished {
            phase = .scanning(table: index, next)
        } else if index + 1 < group.source.tables.count {
            phase = .scanning(table: index + 1, RowScan(index + 1, of: group.source, id: id))
        } else {
            phase = .following
        }
        return true
    }

    /// Copies the changed rows.
    ///
    /// - Parameter hasWholeLog: false if known entries of the log have not been noted yet, and may resolve a conflict.
    func applyChanges(hasWholeLog: Bool) async throws {
        let due: [RowKey] = changed.filter { isDue($0.key) }.sorted { $0.value < $1.value }.map(\.key)
        guard !due.isEmpty else { return }
        let earlier: Set<RowKey> = blocked
        do {
            blocked = try await copy(group.source.tables.indices.map { index in due.filter { $0.table == index } })
            // During a scan, the children of a deleted row may be among the keys that wait.
            if blocked.isEmpty || !earlier.isSubset(of: blocked) || needsScan { return failures = 0 }
        } catch let error as SQLError where Self.conflicts.contains(error.code) {}
        if hasWholeLog { failures += 1 }
        if failures >= Self.maxFailures { invalidate() }
    }

    /// Returns the keys that must be tried again.
    private func copy(_ tables: [[RowKey]]) async throws -> Set<RowKey> {
        var rest: [[RowKey]] = tables
        var blocked: Set<RowKey> = []
        if failures > 0 {
            // An outdated row of a later page may have the unique value that an earlier page needs.
            var batch = RowBatch(of: group)
            for (keys, locator) in zip(tables, group.locators) { batch.evict(keys.filter(locator.isUnique)) }
            _ = try await batch.write(from: source, to: target)
        }
        while rest.contains(where: { !$0.isEmpty }) {
            let fronts: [[RowKey]] = rest.map { Array($0.prefix(StoredGroup.pageSize)) }
            let (batch, counts): (RowBatch, [Int]) = try await source.read { [group] connection in
                var batch = RowBatch(of: group)
                var counts: [Int] = []
                for keys in fronts {
                    counts.append(keys.isEmpty ? 0 : try batch.read(changed: keys, connection))
                    if batch.isFull { break }
                }
                return (batch, counts)
            }
            blocked.formUnion(try await batch.write(from: source, to: target))
            for (index, count) in counts.enumerated() {
                for key in rest[index].prefix(count) where !blocked.contains(key) { changed[key] = nil }
                rest[index].removeFirst(count)
            }
        }
        return blocked
    }

    /// Rows that share a key wait until their table is scanned, because the scan could not tell whether they were copied.
    private func isDue(_ key: RowKey) -> Bool {
        guard case .scanning(let index, _) = phase else { return true }
        return key.table < index || group.locators[key.table].isUnique(key)
    }

    private func add(_ keys: [RowKey]) {
        for key in keys where changed[key] == nil {
            changeCount += 1
            changed[key] = changeCount
        }
    }
}
