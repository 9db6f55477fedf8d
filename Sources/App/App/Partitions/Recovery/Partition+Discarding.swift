extension Partition {
    /// Deletes the partial copies of slots that this partition does not serve. Repeating it is harmless.
    func discardCopies(of slots: Set<Int>) async throws {
        guard !slots.isEmpty else { return }
        // The commit of a cancelled copy can outlast its task.
        try await waitForOpenTransactions()
        for component in try await PartitionRows(stored, of: self).components {
            try await component.discardCopies(of: slots)
        }
    }

    /// Deletes the rows of `gone` slots, after setting those of superseded ones aside, and then forgets the slots.
    func drop(_ slots: Set<Int>) async throws {
        guard !slots.isEmpty else { return }
        let rows = try await PartitionRows(stored, of: self)
        for loss in try await control.read({ try SlotLoss.read($0) }) where loss.kind == .superseded {
            let due: Set<Int> = loss.slots.intersection(slots)
            guard !due.isEmpty else { continue }
            for component in rows.components { try await Self.keep(due, of: component, in: rows, for: loss) }
            try await control.execute(
                """
                UPDATE apus_partition_losses SET kind = \(SlotLoss.Kind.kept)
                WHERE kind = \(loss.kind) AND at_ms = \(loss.atMilliseconds) AND slot IN (\(list: due))
                """)
        }
        try await rows.delete(slots)
        try await store(nil, of: slots)
    }

    /// Sets aside the rows that are here although `source` has their slots. A move would delete them as a copy.
    func keepMisplacedRows(of slots: Set<Int>, from source: Int) async throws {
        let rows = try await PartitionRows(stored, of: self)
        var loss = SlotLoss(kind: .misplaced, peer: source, slots: [])
        for component in rows.components {
            loss.slots.formUnion(try await Self.keep(slots, of: component, in: rows, for: loss))
        }
        guard !loss.slots.isEmpty else { return }
        try await control.transaction { [loss] in try loss.write($0) }
        logger.error("\(loss)")
        try await rows.delete(loss.slots)
    }

    /// Copies the rows of some slots to `apus_partition_kept_rows`, replacing those of an interrupted attempt.
    ///
    /// - Returns: the slots that have rows.
    @discardableResult
    private static func keep(
        _ slots: Set<Int>, of component: PartitionRows.Component, in rows: PartitionRows, for loss: SlotLoss
    ) async throws -> Set<Int> {
        var found: Set<Int> = []
        try await component.database.execute(
            "DELETE FROM apus_partition_kept_rows WHERE at_ms = \(loss.atMilliseconds) AND slot IN (\(list: slots))")
        for group in component.groups where group.isKeyed {
            var last: RowID?
            while case let ids = try await component.database.read({ [last] in try group.ids(after: last, $0) }),
                !ids.isEmpty
            {
                last = ids.last
                let owners: [RowID: StoredGroup.Owner] = try await rows.owners(of: ids, in: group, of: component)
                let inserts: [SQLQuery] = group.tables.flatMap { table in
                    let content: SQLQuery = json(of: table, isOnServer: component.stored.isOnServer)
                    return ids.compactMap { id -> SQLQuery? in
                        guard case .slot(let slot) = owners[id], slots.contains(slot) else { return nil }
                        found.insert(slot)
                        return """
                            INSERT INTO apus_partition_kept_rows (at_ms, slot, table_name, content)
                            SELECT \(loss.atMilliseconds), \(slot), \(table.name), \(content)
                            FROM \(quoted: table.name) AS apus_row WHERE \(quoted: table.id) = \(id.value)
                            """
                    }
                }
                if !inserts.isEmpty { try await component.database.transaction { try $0.execute(each: inserts) } }
            }
        }
        return found
    }

    /// Returns the expression for `apus_row` as a JSON object. The database builds it, so that large rows need no memory here.
    private static func json(of table: MovedTable, isOnServer: Bool) -> SQLQuery {
        if isOnServer { return "CAST(row_to_json(apus_row) AS TEXT)" }
        // `json_object` takes only 63 columns, and no blobs. These are written as PostgreSQL writes them.
        let members: [SQLQuery] = table.columns.map(\.name).map {
            """
            (json_quote(\($0)) || ':' || json_quote(CASE typeof(\(quoted: $0))
                WHEN 'blob' THEN '\\x' || lower(hex(\(quoted: $0))) ELSE \(quoted: $0) END))
            """
        }
        let list = SQLQuery(joining: members, with: " || ',' || ")
        return "'{' || \(list) || '}'"
    }
}
