extension StoredGroup {
    /// The IDs at the front of a list that one transaction handles.
    struct Page: Sendable {
        /// The IDs whose rows fit in the page.
        var whole: [RowID] = []
        /// The IDs that must be handled row by row.
        var large: [RowID] = []
    }

    /// An ID with more is large. Copying a smaller one again costs little more than finding the rows that have changed.
    private var maxWholeBytes: Int { maxPageBytes / 32 }

    /// Measures IDs until a page is full. It has at least one of them, and at most `pageSize`.
    func page(of ids: [RowID], _ connection: any SQLConnection) throws -> Page {
        var page = Page()
        var large: Set<RowID> = []
        let count: Int = try countFitting(min(ids.count, Self.pageSize)) { range in
            try zip(ids[range], sizes(of: Array(ids[range]), connection)).map { id, size in
                guard isDivisible, size > maxWholeBytes else { return size }
                large.insert(id)
                return 0
            }
        }
        for id in ids.prefix(count) {
            if large.contains(id) { page.large.append(id) } else { page.whole.append(id) }
        }
        return page
    }

    /// Returns how many of the rows or buckets at the front fit in a page: at least one.
    ///
    /// - Parameter conditions: each selects rows of the table.
    func countFitting(_ conditions: [SQLQuery], in table: MovedTable, _ connection: any SQLConnection) throws -> Int {
        let head: SQLQuery = "SELECT COALESCE(SUM(\(table.size)), 0) FROM \(quoted: table.name) WHERE "
        return try countFitting(conditions.count) { range in
            try connection.query(each: conditions[range]) { "\(head)\($0)" }.map { try $0[0].decode(at: 0) }
        }
    }

    private func countFitting(_ count: Int, sizes: (Range<Int>) throws -> [Int]) rethrows -> Int {
        // SQLite reads a text to measure it, and PostgreSQL needs a round trip for each call.
        let step: Int = isOnServer ? Self.pageSize : 8
        var total: Int = 0
        for start in stride(from: 0, to: count, by: step) {
            for (offset, size) in try sizes(start..<min(count, start + step)).enumerated() {
                total += size
                if total > maxPageBytes { return max(1, start + offset) }
            }
        }
        return count
    }

    /// Returns the bytes of each ID. It stops counting above the bound that matters, so a large key is never read whole.
    private func sizes(of ids: [RowID], _ connection: any SQLConnection) throws -> [Int] {
        let bound: Int = isDivisible ? maxWholeBytes : maxPageBytes
        var sizes: [Int] = Array(repeating: 0, count: ids.count)
        var open: [Int] = Array(ids.indices)
        var limit: Int = 8
        while !open.isEmpty {
            let statements: [SQLQuery] = tables.flatMap { table -> [SQLQuery] in
                let head: SQLQuery = """
                    SELECT COUNT(*), COALESCE(SUM(bytes), 0) FROM (
                        SELECT \(table.size) AS bytes FROM \(quoted: table.name) WHERE \(quoted: table.id) =
                    """
                return open.map { "\(head) \(ids[$0].value) LIMIT \(verbatim: String(limit))) AS apus_sizes" }
            }
            let results: [[SQLRow]] = try connection.query(each: statements)
            open = try open.enumerated().filter { offset, index in
                let rows: [SQLRow] = tables.indices.map { results[$0 * open.count + offset][0] }
                sizes[index] = try rows.reduce(0) { try $0 + $1.decode(at: 1, as: Int.self) }
                return sizes[index] <= bound && rows.contains { $0.values[0] == .integer(Int64(limit)) }
            }.map(\.element)
            limit *= 8
        }
        return sizes
    }

    /// Returns a statement that deletes the selected rows unless others refer to them, so that no `ON DELETE` action runs.
    func leafDeletion(from index: Int) -> (_ condition: SQLQuery) -> SQLQuery {
        let table: MovedTable = tables[index]
        var guards: [SQLQuery] = [""]
        for child in tables {
            for reference in child.references where reference.parentIndex == index {
                let terms: [SQLQuery] = zip(reference.parentColumns, reference.columns).map {
                    "\(quoted: table.name).\(quoted: $0) = apus_child.\(quoted: $1)"
                }
                guards.append(
                    "NOT EXISTS (SELECT 1 FROM \(quoted: child.name) AS apus_child WHERE \(SQLQuery(joining: terms, with: " AND ")))"
                )
            }
        }
        let head: SQLQuery = "DELETE FROM \(quoted: table.name) WHERE "
        let tail = SQLQuery(joining: guards, with: " AND ")
        return { "\(head)\($0)\(tail)" }
    }
}
