/// The columns that writes have changed in sets of rows.
struct RowChanges {
    /// Nil stands for rows that were deleted.
    private var columns: [RowFilter.RowSet: Set<String>?] = [:]

    mutating func add(_ assigned: Set<String>?, of rows: RowFilter.RowSet) {
        guard let index = columns.index(forKey: rows) else { return columns[rows] = .some(assigned) }
        columns.values[index] = assigned.flatMap { columns.values[index]?.union($0) }
    }

    mutating func add(_ other: RowChanges) { for (rows, assigned) in other.columns { add(assigned, of: rows) } }

    /// - Parameter read: nil for all columns.
    func affect(_ read: Set<String>?, of rows: RowFilter.RowSet) -> Bool {
        guard let change = columns[rows] else { return false }
        guard let assigned = change, let read else { return true }
        return !assigned.isDisjoint(with: read)
    }
}
