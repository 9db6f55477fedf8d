import ApusCSV
import ApusText
import ArgumentParser

/// The header and the data rows of a CSV export, without its titles, annotations and totals.
struct MetricTable {
    static let maxColumns: Int = 10_000
    /// The maximum of rows times columns, which short rows below a wide header could make huge.
    static let maxCells: Int = 100_000_000
    /// The number of cells that decide what a column holds.
    static let sampledRows: Int = 100

    let separator: Character
    var header: [String]?
    var rows: [MetricRow] = []
    /// The rows among or below the data that are no samples.
    var skipped: [MetricRow] = []
    /// The most frequent kind of cell in each column.
    private(set) var kinds: [MetricRow.Kind] = []

    /// - Parameter headerLine: the line of the header, 0 for none, or nil to find it.
    init(_ text: String, headerLine: Int?) throws {
        let table = try CSVTable(measurements: text)
        separator = table.separator
        let all = try Self.rows(of: table)
        if try headerLine != nil || !unpivot(all) { try split(all, headerLine: headerLine) }
        guard let first = rows.first else { throw ValidationError("there are no rows with numbers") }
        let width: Int = header?.count ?? first.cells.count
        try Self.checkSize(rows: rows.count, columns: width)
        if let long = rows.first(where: { $0.cells.dropFirst(width).contains { !$0.isEmpty } }) {
            throw ValidationError(
                "line \(long.line) has \(long.cells.count) cells, not \(width); put a cell with '\(separator)' in quotes"
            )
        }
        kinds = (0..<width).map(kind)
    }

    func columns(of kinds: MetricRow.Kind...) -> [Int] { self.kinds.indices.filter { kinds.contains(self.kinds[$0]) } }

    func heading(_ column: Int) -> ColumnHeading { ColumnHeading(header?[column] ?? "") }

    func name(_ column: Int) -> String {
        guard let name = header?[column], !name.isEmpty else { return "column \(column + 1)" }
        return name
    }

    /// Returns the first few columns as a message names them: by name, or else by number.
    func list(_ columns: [Int]) -> String {
        Self.list(columns.map { header?[$0].isEmpty == false ? "'\(name($0).prefix(60))'" : "\($0 + 1)" })
    }

    static func list(_ items: [String]) -> String {
        items.prefix(10).joined(separator: ", ") + (items.count > 10 ? " and \(items.count - 10) more" : "")
    }

    /// Returns the column that the value of a flag names, or numbers from 1.
    func column(_ wanted: String, flag: String, among columns: [Int]) throws -> Int {
        let name: String = wanted.plainCode.lowercased()
        let found = columns.first { header?[$0].lowercased() == name } ?? columns.first { "\($0 + 1)" == wanted }
        guard let found else { throw ValidationError("\(flag) \(wanted) is none of the columns \(list(columns))") }
        return found
    }

    func sample(_ column: Int) -> [String] {
        var cells: [String] = []
        for row in rows where !WrittenQuantity.isMissing(row[column]) {
            cells.append(row[column])
            if cells.count == Self.sampledRows { break }
        }
        return cells
    }

    func varies(_ column: Int) -> Bool { rows.contains { $0[column] != rows[0][column] } }

    func error(row: Int, _ text: String, _ problem: String) -> ValidationError {
        ValidationError("line \(rows[row].line): '\(text.prefix(60))' \(problem)")
    }

    /// Chooses between two readings of the rows: the one that was asked for, or else the only one that fits all rows.
    ///
    /// - Parameter text: returns the text of a row, for messages.
    func choose(
        _ one: [Double?], or other: [Double?], first: Bool?, flags: String, text: (Int) -> String,
        tieBreak: () -> Bool? = { nil }
    ) throws -> [Double] {
        let misfits = (one: one.count { $0 == nil }, other: other.count { $0 == nil })
        var isFirst: Bool = first ?? (misfits.one <= misfits.other)
        if first == nil, misfits == (0, 0),
            let open = one.indices.first(where: { one[$0]?.bitPattern != other[$0]?.bitPattern })
        {
            guard let hint = tieBreak() else {
                throw error(row: open, text(open), "can be read in two ways; give \(flags)")
            }
            isFirst = hint
        }
        let chosen: [Double?] = isFirst ? one : other
        if let misfit = chosen.firstIndex(of: nil) {
            let problem = "is written in another way than \(first == nil ? "the rest" : "expected")"
            throw error(row: misfit, text(misfit), problem)
        }
        return chosen.compactMap(\.self)
    }

    static func checkSize(rows: Int, columns: Int) throws {
        guard columns <= maxColumns, rows * columns <= maxCells else {
            throw ValidationError("the table has more than \(maxColumns) columns or \(maxCells) cells; split it")
        }
    }

    private func kind(of column: Int) -> MetricRow.Kind {
        let cells: [String] = sample(column)
        guard !cells.isEmpty else { return .missing }
        // 20260301 is a number, unless the heading says otherwise.
        if heading(column).isTime, cells.allSatisfy({ WrittenTime($0)?.hasDate == true }) { return .date }
        let kinds = cells.map(MetricRow.Kind.init)
        let candidates: [MetricRow.Kind] = [.date, .clock, .number]
        return candidates.first { kind in 2 * kinds.count { $0 == kind } >= kinds.count } ?? .text
    }
}
