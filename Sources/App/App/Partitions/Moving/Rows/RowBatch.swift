/// Rows of one large ID that make the target equal to the source in one transaction, without violating a foreign key.
struct RowBatch: Sendable {
    private let group: GroupCopy
    /// For each table, the target's rows that the batch replaces or deletes.
    private var replaced: [[SQLQuery]]
    private var rows: StoredGroup.Rows
    /// The keys of `rows`, in tables with an index.
    private var present: Set<RowKey> = []
    /// The keys that the source no longer has, in tables that others refer to. Their children must be changed first.
    private var removedParents: [RowKey] = []

    init(of group: GroupCopy) {
        self.group = group
        replaced = group.source.tables.map { _ in [] }
        rows = group.source.tables.map { _ in [] }
    }

    var isEmpty: Bool { rows.allSatisfy(\.isEmpty) && replaced.allSatisfy(\.isEmpty) }

    var isFull: Bool {
        rows.joined().joined().reduce(0) { bytes, value in
            switch value {
            case .text(let text): bytes + text.utf8.count
            case .blob(let blob): bytes + blob.count
            default: bytes + MovedTable.valueBytes
            }
        } > group.source.maxPageBytes / 2
    }

    /// Reads a page of the changed keys at the front of one table's list, and returns their number.
    mutating func read(changed keys: [RowKey], _ connection: any SQLConnection) throws -> Int {
        let index: Int = keys[0].table
        let table: MovedTable = group.source.tables[index]
        let locator: RowLocator = group.locators[index]
        var count: Int
        if locator.hasIndex {
            count = try group.source.countFitting(locator.conditions(for: keys, in: table), in: table, connection)
        } else {
            var bytes: Int = 0
            count =
                keys.prefix {
                    bytes += locator.estimatedSize(of: $0)
                    return bytes <= group.source.maxPageBytes
                }.count
        }
        count = max(1, count)
        let taken = Array(keys.prefix(count))
        for (key, found) in try zip(taken, select(locator.conditions(for: taken, in: table), from: index, connection)) {
            add(found, to: index)
            if found.isEmpty, group.isParent(index) { removedParents.append(key) }
        }
        evict(taken)
        return count
    }

    /// Reads the next page of a scan, and returns the keys that several rows may share, whose rows it leaves out.
    mutating func read(_ scan: inout RowScan, of index: Int, _ connection: any SQLConnection) throws -> [RowKey] {
        let locator: RowLocator = group.locators[index]
        let found: [[SQLValue]] = try select(scan.next(connection), from: index, connection).flatMap { $0 }
        guard locator.hasIndex else {
            rows[index] += found
            return []
        }
        let keys: [RowKey] = found.map { key(of: $0, in: index) }
        add(zip(found, keys).filter { locator.isUnique($1) }.map(\.0), to: index)
        // A change or a child may have brought a row before the scan.
        evict(keys.filter(locator.isUnique))
        return keys.filter { !locator.isUnique($0) }
    }

    /// Deletes the target's rows with these keys of one table, unless others refer to them.
    mutating func evict(_ keys: [RowKey]) {
        guard let index = keys.first?.table else { return }
        replaced[index] += group.locators[index].conditions(for: keys, in: group.target.tables[index])
    }

    /// Adds the ancestors of the rows that the target lacks, and commits.
    ///
    /// - Returns: the changed keys that the source no longer has, and to which rows of the target still refer.
    func write(from source: PartitionRows.Component, to target: PartitionRows.Component) async throws -> [RowKey] {
        var batch: RowBatch = self
        var checked: [Int] = rows.map { _ in 0 }
        while case let wanted = batch.parents(after: checked), !wanted.isEmpty {
            checked = batch.rows.map(\.count)
            let missing: [Parent] = try await target.read { connection in
                let found: [[SQLRow]] = try connection.query(each: wanted) {
                    "SELECT 1 FROM \(quoted: group.target.tables[$0.table].name) WHERE \($0.condition(in: group.target))"
                }
                return zip(wanted, found).filter { $1.isEmpty }.map(\.0)
            }
            guard !missing.isEmpty else { break }
            batch = try await source.read { [batch] connection in
                var extended: RowBatch = batch
                for (index, parents) in Dictionary(grouping: missing, by: \.table) {
                    let conditions: [SQLQuery] = parents.map { $0.condition(in: group.source) }
                    for found in try select(conditions, from: index, connection) { extended.add(found, to: index) }
                }
                return extended
            }
        }
        return try await target.write { [batch] in try batch.apply($0) }
    }

    private struct Parent: Sendable, Hashable {
        let columns: [Int]
        let key: RowKey

        var table: Int { key.table }

        func condition(in group: StoredGroup) -> SQLQuery {
            MovedTable.matching(columns.map { group.tables[table].columns[$0].name }, key.values)
        }
    }

    /// Returns the distinct rows that later rows of the batch refer to, unless the batch has them.
    private func parents(after checked: [Int]) -> [Parent] {
        var parents: [Parent] = []
        for (index, table) in group.target.tables.enumerated() where rows[index].count > checked[index] {
            for reference in table.references {
                guard let other = reference.parentIndex else { continue }
                let own: [Int] = table.indices(of: reference.columns)
                let columns: [Int] = group.target.tables[other].indices(of: reference.parentColumns)
                var seen = Set(rows[other].map { row in RowKey(table: other, values: columns.map { row[$0] }) })
                for row in rows[index][checked[index]...] {
                    let key = RowKey(table: other, values: own.map { row[$0] })
                    if !key.values.contains(.null), seen.insert(key).inserted {
                        parents.append(Parent(columns: columns, key: key))
                    }
                }
            }
        }
        return parents
    }

    private func apply(_ connection: any SQLConnection) throws -> [RowKey] {
        let target: StoredGroup = group.target
        for index in target.tables.indices.reversed() {
            try connection.execute(each: replaced[index], target.leafDeletion(from: index))
        }
        var inserted: StoredGroup.Rows = rows
        var updates: [[SQLQuery]] = rows.map { _ in [] }
        for (index, table) in target.tables.enumerated() where group.isParent(index) {
            let exists: [Bool] = try has(rows[index].map { key(of: $0, in: index) }, connection)
            inserted[index] = zip(rows[index], exists).filter { !$1 }.map(\.0)
            updates[index] = zip(rows[index], exists).filter { $1 }.compactMap { update(to: $0.0, in: table, index) }
        }
        if target.hasCycles {
            try target.insert([inserted], connection)
            try connection.execute(each: updates.flatMap { $0 })
        } else {
            // An update may free a unique value for an insertion, and needs only the earlier tables.
            for (index, table) in target.tables.enumerated() {
                try connection.execute(each: updates[index] + table.insertions(of: inserted[index]))
            }
        }
        // Later rows are more often the children.
        let gone: [RowKey] = removedParents.reversed()
        try connection.execute(each: gone) { target.leafDeletion(from: $0.table)(condition(for: $0)) }
        return try zip(gone, has(gone, connection)).filter { $1 }.map(\.0)
    }

    private func update(to row: [SQLValue], in table: MovedTable, _ index: Int) -> SQLQuery? {
        // Other keys can change and still be equal, like the case of a letter or the scale of a number.
        let fixed: [Int] = group.locators[index].parts.map(\.column).filter { table.columns[$0].kind == .integer }
        let assignments: [SQLQuery] = table.columns.indices.filter { !fixed.contains($0) }.map {
            "\(quoted: table.columns[$0].name) = \(row[$0])"
        }
        guard !assignments.isEmpty else { return nil }
        return """
            UPDATE \(quoted: table.name) SET \(SQLQuery(joining: assignments, with: ", "))
            WHERE \(condition(for: key(of: row, in: index)))
            """
    }

    private func has(_ keys: [RowKey], _ connection: any SQLConnection) throws -> [Bool] {
        try connection.query(each: keys) {
            "SELECT 1 FROM \(quoted: group.target.tables[$0.table].name) WHERE \(condition(for: $0))"
        }.map { !$0.isEmpty }
    }

    private func condition(for key: RowKey) -> SQLQuery {
        group.locators[key.table].conditions(for: [key], in: group.target.tables[key.table])[0]
    }

    private func key(of row: [SQLValue], in index: Int) -> RowKey {
        RowKey(table: index, values: group.locators[index].values(of: row))
    }

    private func select(_ conditions: [SQLQuery], from index: Int, _ connection: any SQLConnection) throws
        -> [[[SQLValue]]]
    {
        let table: MovedTable = group.source.tables[index]
        let head: SQLQuery =
            "SELECT \(table.selection(for: group.target.tables[index])) FROM \(quoted: table.name) WHERE "
        return try connection.query(each: conditions) { ("\(head)\($0)" as SQLQuery).withoutResultLimit }.map {
            try table.adapting($0, for: group.target.tables[index])
        }
    }

    /// Adds the result of one query. Two keys can select the same rows, as under a collation that ignores case.
    private mutating func add(_ found: [[SQLValue]], to index: Int) {
        guard group.locators[index].hasIndex else { return rows[index] += found }
        let new: [[SQLValue]] = found.filter { !present.contains(key(of: $0, in: index)) }
        present.formUnion(new.map { key(of: $0, in: index) })
        rows[index] += new
    }
}
