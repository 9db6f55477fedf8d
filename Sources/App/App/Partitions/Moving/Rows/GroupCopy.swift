/// Makes the target's rows of some IDs equal to those of the source, for one group of tables.
struct GroupCopy: Sendable {
    struct Item: Sendable {
        let id: RowID
        let owner: StoredGroup.Owner
        let rows: StoredGroup.Rows
    }

    /// The result of reading the IDs at the front of a list.
    struct Page: Sendable {
        var items: [Item] = []
        /// The IDs that `items` describes completely, including those that have no rows to copy.
        var covered: [RowID] = []
        var large: [RowID] = []
        var rest: [RowID] = []
    }

    /// The two sides have the same tables and columns, in the same order.
    let source: StoredGroup
    private(set) var target: StoredGroup
    let locators: [RowLocator]

    /// - Parameter component: must have passed `checkSchema`.
    init(_ group: StoredGroup, to component: PartitionRows.Component) throws {
        guard let other = component.groups.first(where: { $0.name == group.name }) else {
            throw AppError("\(component.stored) lacks the table \(group.name)")
        }
        source = group
        target = other
        locators = group.tables.indices.map { RowLocator($0, of: group) }
        for (index, table) in other.tables.enumerated() {
            target.tables[index].columns = table.indices(of: group.tables[index].columns.map(\.name)).map {
                table.columns[$0]
            }
        }
    }

    func isParent(_ index: Int) -> Bool {
        target.tables.contains { $0.references.contains { $0.parentIndex == index } }
    }

    /// Reads a page of those IDs at the source that belong to the slots or to everybody.
    ///
    /// - Parameter inherited: the owners in a group with a parent.
    func read(
        _ ids: [RowID], inherited: [RowID: StoredGroup.Owner]?, of slots: Set<Int>, _ connection: any SQLConnection
    )
        throws -> Page
    {
        let front = Array(ids.prefix(StoredGroup.pageSize))
        let owners = try inherited ?? source.owners(of: front, connection)
        func isWanted(_ id: RowID) -> Bool { owners[id] == .everybody || owners[id]?.isAmong(slots) == true }
        let wanted: [RowID] = front.filter(isWanted)
        let measured: StoredGroup.Page = try source.page(of: wanted, connection)
        let items: [Item] = try zip(measured.whole, source.rows(of: measured.whole, for: target, connection))
            .compactMap { id, rows in
                rows.allSatisfy(\.isEmpty) ? nil : owners[id].map { Item(id: id, owner: $0, rows: rows) }
            }
        return Page(
            items: items, covered: measured.whole + front.filter { !isWanted($0) }, large: measured.large,
            rest: Array(wanted[(measured.whole.count + measured.large.count)...] + ids[front.count...]))
    }

    /// Writes the items at the target. It deletes only earlier copies, and never rows that the target serves.
    ///
    /// - Parameters:
    ///   - changed: the IDs from the log. Those without an item no longer have rows in `slots`.
    ///   - arriving: all slots of this source that the target does not serve yet, which include `slots`.
    /// - Throws: `uniqueViolation` if another key has one of the IDs.
    func write(
        _ items: [Item], changed: [RowID], of slots: Set<Int>, arriving: Set<Int>, _ connection: any SQLConnection
    )
        throws
    {
        let holders = try target.holders(of: Array(Set(changed + items.map(\.id))), connection)
        var outdated: Set<RowID> = Set(changed.filter { holders[$0]?.isAmong(slots) == true })
        var inserted: [Item] = []
        var occupied: [Item] = []
        for item in items {
            if holders[item.id]?.isAmong(arriving) == false {
                occupied.append(item)
                continue
            }
            if holders[item.id] != nil { outdated.insert(item.id) }
            inserted.append(item)
        }
        var lacking: [StoredGroup.Rows] = []
        for (item, present) in try zip(occupied, target.rows(of: occupied.map(\.id), for: source, connection)) {
            if item.owner == .everybody {
                lacking.append(zip(item.rows, present).map { rows, known in rows.filter { !known.contains($0) } })
                continue
            }
            // An earlier move may have copied some of these rows, when none of them had a key.
            guard holders[item.id] == .everybody, !target.hasParent,
                zip(present, item.rows).allSatisfy({ Set($0).isSubset(of: $1) })
            else {
                throw SQLError(
                    .uniqueViolation,
                    "another key has the ID \(item.id.description.debugDescription) in \(target.name); change or delete one of them"
                )
            }
            outdated.insert(item.id)
            inserted.append(item)
        }
        try target.delete(Array(outdated), connection)
        try target.insert(inserted.map(\.rows), connection)
        try target.insert(lacking, merging: true, connection)
        if target.hasParent { try record(inserted, connection) }
        if !inserted.isEmpty { try target.declared.afterInsert?(inserted.map(\.id.value), connection) }
    }

    /// Records the slots of copies, because their parents are in another database, whose copy may be ahead or behind.
    private func record(_ items: [Item], _ connection: any SQLConnection) throws {
        let inserts: [SQLQuery] = items.compactMap { item in
            guard case .slot(let slot) = item.owner else { return nil }
            return """
                INSERT INTO apus_partition_copies (id, name, slot) VALUES (\(item.id), \(target.name), \(slot))
                ON CONFLICT (id, name) DO UPDATE SET slot = excluded.slot
                """
        }
        try connection.execute(each: inserts)
    }
}
