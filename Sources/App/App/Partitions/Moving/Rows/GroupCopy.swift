/// Makes the target's rows of some IDs equal to those of the source, for one group of tables.
struct GroupCopy: Sendable {
    struct Item: Sendable {
        let id: RowID
        let owner: StoredGroup.Owner
        let rows: StoredGroup.Rows
    }

    /// The two sides have the same tables and columns, in the same order.
    private(set) var source: StoredGroup
    private var target: StoredGroup

    init(_ group: StoredGroup, to component: PartitionRows.Component) throws {
        guard let other = component.groups.first(where: { $0.name == group.name }) else {
            throw AppError("\(component.stored) lacks the table \(group.name)")
        }
        source = group
        target = other
        target.tables = []
        for (index, original) in group.tables.enumerated() {
            guard var copy = other.tables.first(named: original.name, by: \.name) else {
                throw AppError("\(component.stored) lacks the table \(original.name)")
            }
            let matches: [String?] = original.columns.map { name in copy.columns.first(named: name) { $0 } }
            source.tables[index].columns = zip(original.columns, matches).filter { $1 != nil }.map { $0.0 }
            copy.columns = matches.compactMap { $0 }
            target.tables.append(copy)
        }
    }

    /// Reads those of the IDs at the source that belong to the slots or to everybody.
    ///
    /// - Parameter inherited: the owners in a group with a parent.
    func read(
        _ ids: [RowID], inherited: [RowID: StoredGroup.Owner]?, of slots: Set<Int>, _ connection: any SQLConnection
    )
        throws -> [Item]
    {
        let owners = try inherited ?? source.owners(of: ids, connection)
        let wanted: [RowID] = ids.filter { owners[$0] == .everybody || owners[$0]?.isAmong(slots) == true }
        return try zip(wanted, source.rows(of: wanted, connection)).compactMap { id, rows in
            rows.allSatisfy(\.isEmpty) ? nil : owners[id].map { Item(id: id, owner: $0, rows: rows) }
        }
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
        let holders = try holders(of: Array(Set(changed + items.map(\.id))), connection)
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
        for (item, present) in try zip(occupied, target.rows(of: occupied.map(\.id), connection)) {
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
        try target.insert(lacking, ignoringDuplicates: true, connection)
        if target.hasParent { try record(inserted, replacing: outdated, connection) }
        if !inserted.isEmpty { try target.declared.afterInsert?(inserted.map(\.id.value), connection) }
    }

    private func holders(of ids: [RowID], _ connection: any SQLConnection) throws -> [RowID: StoredGroup.Owner] {
        var holders = try target.owners(of: ids, connection)
        guard target.hasParent else { return holders }
        let present: [RowID] = Array(holders.keys)
        let copies: [[SQLRow]] = try connection.query(each: present) {
            "SELECT slot FROM apus_partition_copies WHERE id = \($0) AND name = \(target.name)"
        }
        for (id, rows) in zip(present, copies) where !rows.isEmpty { holders[id] = .slot(try rows[0].decode(at: 0)) }
        return holders
    }

    /// Records the slots of copies, because their parents are in another database, whose copy may be ahead or behind.
    private func record(_ items: [Item], replacing outdated: Set<RowID>, _ connection: any SQLConnection) throws {
        try connection.execute(each: outdated.subtracting(items.map(\.id))) {
            "DELETE FROM apus_partition_copies WHERE id = \($0) AND name = \(target.name)"
        }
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
