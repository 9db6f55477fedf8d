import ArgumentParser

extension MetricTable {
    /// The maximum number of rows above the times of a pivoted table, and below the data of any table.
    private static let maxMarginRows: Int = 50
    /// A row with this many times is the header of a pivoted table.
    private static let minPivotedTimes: Int = 10

    /// Reads a table with a series in each row and the times in its header, as rows of labels, a time and a value.
    ///
    /// - Returns: false if the table is not of that kind.
    mutating func unpivot(_ all: [MetricRow]) throws -> Bool {
        func times(in row: MetricRow) -> [Int] {
            guard row.cells.count >= Self.minPivotedTimes else { return [] }
            return row.cells.indices.filter(ColumnHeading(row[0]).isTime ? row.isTimestamp : { row.kind($0).isTime })
        }
        let top = all.prefix(Self.maxMarginRows).firstIndex { times(in: $0).count >= Self.minPivotedTimes }
        guard let top, top + 1 < all.count, !all[top + 1].cells.contains(where: { MetricRow.Kind($0).isTime }) else {
            return false
        }
        let head: MetricRow = all[top]
        let columns: [Int] = times(in: head)
        let span: Range<Int> = columns[0]..<columns[columns.count - 1] + 1
        try Self.checkSize(rows: (all.count - top) * span.count, columns: span.lowerBound + 2)
        if let odd = span.first(where: { !head.isTimestamp($0) }) {
            throw ValidationError("line \(head.line): '\(head[odd].prefix(60))' is not a time like those beside it")
        }
        header = Array(repeating: "series", count: span.lowerBound) + ["time", "value"]
        for row in all[(top + 1)...] {
            guard row.cells.dropFirst(head.cells.count).allSatisfy(\.isEmpty) else {
                throw ValidationError("line \(row.line) has \(row.cells.count) cells, not \(head.cells.count)")
            }
            let labels: [String] = (0..<span.lowerBound).map { row[$0] }
            rows += span.map { MetricRow(line: row.line, cells: labels + [head[$0], row[$0]]) }
        }
        return true
    }

    mutating func split(_ all: [MetricRow], headerLine: Int?) throws {
        var first: Int = 0
        if let headerLine, headerLine > 0 {
            guard let index = all.firstIndex(where: { $0.line == headerLine }) else {
                throw ValidationError("--header \(headerLine): there is no row in that line")
            }
            header = all[index].cells
            first = index + 1
        }
        let body = try Body(all[first...])
        if headerLine == nil {
            guard let start = body.start(in: all) else { return }
            first = start
            header = body.header(above: start, in: all)
        }
        let named: [Int] = body.numbers.filter { ColumnHeading(header?.dropFirst($0).first ?? "").isTime }
        try collect(all[first...], timeColumns: body.times.isEmpty && body.numbers.count > 1 ? named : body.times)
    }

    /// Takes the samples, and merges tables that follow each other by the names of their columns.
    private mutating func collect(_ data: ArraySlice<MetricRow>, timeColumns: [Int]) throws {
        let original: [String]? = header
        let timeName: String? = timeColumns.first.flatMap { original?.dropFirst($0).first }
        // Where the columns of the current table belong, if it is not the first.
        var positions: [Int]?
        for var row in data {
            if let timeName, !timeName.isEmpty, row.cells.contains(timeName), !row.hasTimestamp {
                positions = row.cells == original ? nil : try merge(header: row.cells, rows: data.count)
                continue
            }
            if row.cells == original, row.cells.contains(where: { Double($0) == nil }) { continue }
            if let positions {
                guard row.cells.dropFirst(positions.count).allSatisfy(\.isEmpty) else {
                    throw ValidationError("line \(row.line) has \(row.cells.count) cells, not \(positions.count)")
                }
                var cells = [String](repeating: "", count: header?.count ?? 0)
                for (cell, position) in zip(row.cells, positions) { cells[position] = cell }
                row.cells = cells
            }
            let mayHaveTime = timeColumns.isEmpty || timeColumns.contains { row[$0].startsWithDigit }
            if mayHaveTime || row.hasTime(in: timeColumns) || row.hasNumber && !row.isSummary {
                rows.append(row)
            } else {
                skipped.append(row)
            }
        }
        for _ in 0..<Self.maxMarginRows {
            guard rows.count > 1, let last = rows.last else { break }
            let isFooter: Bool =
                timeColumns.isEmpty
                ? last.isSummary && !rows[0].isSummary
                : !last.hasTime(in: timeColumns)
                    && (last.cells.count { !$0.isEmpty } == 1 || !last[timeColumns[0]].startsWithDigit)
            guard isFooter else { break }
            skipped.append(rows.removeLast())
        }
    }

    /// Adds the names that the header lacks, and returns the position of each name.
    private mutating func merge(header names: [String], rows: Int) throws -> [Int] {
        var merged: [String] = header ?? []
        var known = Dictionary(zip(merged, merged.indices)) { first, _ in first }
        for name in names where known[name] == nil {
            known[name] = merged.count
            merged.append(name)
        }
        try Self.checkSize(rows: rows, columns: merged.count)
        header = merged
        return names.compactMap { known[$0] }
    }

    /// The columns that hold times and numbers in most rows. Rows that do not fit them are titles or the header.
    private struct Body {
        let times: [Int]
        let numbers: [Int]

        init(_ all: ArraySlice<MetricRow>) throws {
            var sample: [MetricRow] = []
            for row in all where row.cells.contains(where: { $0.contains(where: \.isNumber) }) {
                sample.append(row)
                if sample.count == 2 * MetricTable.sampledRows { break }
            }
            let width: Int = sample.map(\.cells.count).max() ?? 0
            try MetricTable.checkSize(rows: sample.count, columns: width)
            let kinds: [[MetricRow.Kind]] = (0..<width).map { column in sample.map { $0.kind(column) } }
            times = kinds.indices.filter { 2 * kinds[$0].count(where: \.isTime) >= sample.count }
            numbers = kinds.indices.filter { column in
                let count: Int = kinds[column].count { $0 == .number }
                return count > 0 && 2 * count >= kinds[column].count { $0 != .missing }
            }
        }

        func start(in all: [MetricRow]) -> Int? {
            let valued = all.firstIndex { row in fits(row) && numbers.contains { row.kind($0) == .number } }
            guard var first = valued ?? (times.isEmpty ? nil : all.firstIndex(where: fits)) else { return nil }
            if times.isEmpty, isHeader(all[first], above: all[(first + 1)...].prefix(MetricTable.sampledRows)) {
                return first + 1
            }
            while first > 0, isData(at: first - 1, in: all) { first -= 1 }
            return first
        }

        /// The header is the row above the data, or the one above a row of units.
        func header(above first: Int, in all: [MetricRow]) -> [String]? {
            guard first > 0 else { return nil }
            let row: MetricRow = all[first - 1]
            guard let time = times.first else { return row.cells }
            if row[time].isEmpty, first > 1, all[first - 2].namesTime { return all[first - 2].cells }
            let isTitle: Bool = row.cells.count == 1 && all[first].cells.count > 1
            return isTitle ? nil : row.cells
        }

        private func fits(_ row: MetricRow) -> Bool {
            guard times.isEmpty else { return row.hasTime(in: times, allowsNumbers: false) }
            return numbers.allSatisfy { [.number, .missing].contains(row.kind($0)) }
        }

        /// A damaged first row must not pass for the header, because nobody would learn of it.
        private func isData(at index: Int, in all: [MetricRow]) -> Bool {
            let row: MetricRow = all[index]
            if fits(row) { return !times.isEmpty || row.cells.count == all[index + 1].cells.count }
            // CloudWatch calls its column of times "Label".
            guard row.hasNumber, !row.namesTime, row[0] != "Label" else { return false }
            if let time = times.first, row[time].startsWithDigit { return true }
            return index > 0 && all[index - 1].namesTime
        }

        /// Recognizes a header that looks like data: `host,200` by its label, and `95th` by a unit that no value has.
        private func isHeader(_ row: MetricRow, above others: ArraySlice<MetricRow>) -> Bool {
            let namesLabel: Bool = row.cells.enumerated().contains { column, cell in
                cell.allSatisfy(\.isLetter) && ColumnHeading(cell).isSeries && !others.contains { $0[column] == cell }
            }
            if namesLabel { return true }
            return numbers.contains { column in
                guard let unit = WrittenQuantity(row[column])?.unit else { return false }
                let below: [WrittenQuantity] = others.compactMap { WrittenQuantity($0[column]) }
                return UnitConverter().factor(from: unit, to: "") == nil && below.allSatisfy(\.unit.isEmpty)
                    && below.contains { $0.withPoint != 0 }
            }
        }
    }
}

extension MetricRow {
    fileprivate func hasTime(in columns: [Int], allowsNumbers: Bool = true) -> Bool {
        columns.contains { kind($0).isTime || allowsNumbers && WrittenQuantity(self[$0])?.unit == "" }
    }
}
