import Foundation

extension MovedTable {
    /// Returns rows that were read with `selection(for:)`, with their decimals as the other engine needs them. See `CopiedDecimal`.
    ///
    /// - Throws: `AppError` if `target` would round a number.
    func adapting(_ rows: [SQLRow], for target: MovedTable) throws -> [[SQLValue]] {
        var rows: [[SQLValue]] = rows.map(\.values)
        for (index, column) in decimalColumns(for: target) {
            let scale: Int? = column.scale
            for row in rows.indices {
                let value: SQLValue = rows[row][index]
                guard !target.rounds(value, toScale: scale) else { throw roundingError(column, target) }
                if case .real = value, let number = CopiedDecimal(value) { rows[row][index] = .text(number.text) }
            }
        }
        return rows
    }

    /// Checks all rows for numbers that `target` would round. The copy checks those that are written later.
    func checkDecimals(fit target: MovedTable, _ connection: any SQLConnection) throws {
        for (index, column) in decimalColumns(for: target) {
            let value: SQLQuery = "\(quoted: columns[index].name)"
            let condition: SQLQuery
            if isOnServer {
                condition = """
                    length(btrim(translate(CAST(\(value) AS TEXT), '-.', ''), '0')) > \(SQLNumberOrigin.maxDigits)
                    AND NOT (\(value) = trunc(\(value)) AND abs(\(value)) <= \(Int64.max))
                    """
            } else if let scale = column.scale {
                condition =
                    "typeof(\(value)) = 'real' AND abs(\(value) - round(\(value), \(scale))) > abs(\(value)) * 1e-15"
            } else {
                continue
            }
            let found: [SQLRow] = try connection.query(
                "SELECT \(value) FROM \(quoted: name) WHERE \(condition) LIMIT 1")
            if let row = found.first, target.rounds(row.values[0], toScale: column.scale) {
                throw roundingError(column, target)
            }
        }
    }

    /// Returns the target's columns that have decimals on PostgreSQL, with their positions here. It is empty on one engine.
    private func decimalColumns(for target: MovedTable) -> [(index: Int, column: Column)] {
        guard isOnServer != target.isOnServer else { return [] }
        return columns.enumerated().compactMap { index, own in
            guard let other = target.columns.first(named: own.name, by: \.name) else { return nil }
            return (isOnServer ? own : other).baseType == "numeric" ? (index, other) : nil
        }
    }

    /// Returns whether a column of this table would change a number from the other engine.
    private func rounds(_ value: SQLValue, toScale scale: Int?) -> Bool {
        guard isOnServer else {
            // PostgreSQL returns a text for a number that no integer or double stands for.
            guard case .text(let text) = value else { return false }
            return SQLNumberOrigin.significantDigits(in: text) > SQLNumberOrigin.maxDigits
        }
        guard case .real(let real) = value, let scale, let number = CopiedDecimal(value) else { return false }
        return Decimal(string: number.text).map { -$0.exponent > scale } ?? (abs(real) < 1)
    }

    private func roundingError(_ column: Column, _ target: MovedTable) -> AppError {
        let limit: String =
            target.isOnServer
            ? "more decimal places than PostgreSQL keeps in \(column.type)"
            : "more than the \(SQLNumberOrigin.maxDigits) digits that SQLite keeps"
        return AppError("\(name).\(column.name) has a number with \(limit); round it, or keep its rows on this engine")
    }
}

extension MovedTable.Column {
    /// The number of decimal places of a `NUMERIC` on PostgreSQL, or nil if it has any number.
    fileprivate var scale: Int? { type.wholeMatch(of: /numeric\(\d+,(\d+)\)/).flatMap { Int($0.1) } }
}
