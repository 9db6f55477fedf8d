import ApusCSV
import ArgumentParser

extension MetricTable {
    /// Removes what exporters add to CSV: Excel's `sep=` line, InfluxDB's annotations, and the escapes of formulas.
    static func rows(of table: CSVTable) throws -> [MetricRow] {
        var rows: [MetricRow] = []
        var defaults: [String] = []
        for row in table.rows {
            if row.hasStrayQuote, row.cells.contains(where: { $0.utf8.contains(0x0A) }) {
                throw ValidationError("line \(row.line) opens a quote that is closed by a quote of another line")
            }
            if row.line == 1, row[0].hasPrefix("sep=") { continue }
            if row[0] == "#default" { defaults = [""] + row.cells.dropFirst() }
            if ["#group", "#datatype", "#default"].contains(row[0]) { continue }
            var cells: [String] = row.cells.map(unescaped)
            for column in 0..<min(cells.count, defaults.count) where cells[column].isEmpty {
                cells[column] = defaults[column]
            }
            rows.append(MetricRow(line: row.line, cells: cells))
        }
        return splitAtSpaces(rows)
    }

    /// Splits lines that have no other separator, as in Zabbix's plain text. Titles stay whole.
    private static func splitAtSpaces(_ rows: [MetricRow]) -> [MetricRow] {
        func split(_ row: MetricRow) -> MetricRow {
            MetricRow(line: row.line, cells: row[0].split(separator: " ").map(String.init))
        }
        guard rows.allSatisfy({ $0.cells.count == 1 }), let middle = rows.dropFirst(rows.count / 2).first,
            middle.kind(0) == .text, case let model = split(middle), model.hasTimestamp
        else { return rows }
        return rows.map { $0[0].startsWithDigit || split($0).cells.count == model.cells.count ? split($0) : $0 }
    }

    private static func unescaped(_ cell: String) -> String {
        switch cell.utf8.first {
        case UInt8(ascii: "'"): String(cell.dropFirst(cell.dropFirst().contains("'") ? 0 : 1))
        case UInt8(ascii: "=") where cell.hasPrefix("=\"") && cell.hasSuffix("\""): String(cell.dropFirst(2).dropLast())
        // The day zero of spreadsheets, which some tools print before a time of day.
        case UInt8(ascii: "1") where cell.hasPrefix("1899-12-3"): String(cell.dropFirst("1899-12-30 ".count))
        default: cell
        }
    }
}
