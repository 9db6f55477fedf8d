import Foundation

struct ValueColumn {
    private let table: MetricTable
    private let column: Int
    private let converter: UnitConverter
    /// NaN where a value is missing.
    private let numbers: [Double]
    private let units: [String]

    /// - Parameters:
    ///   - rows: the rows to read. The others count as missing.
    ///   - unitColumn: holds the unit of the values that have none.
    init(_ column: Int, rows: [Int], unitColumn: Int?, in table: MetricTable, options: MetricFile.Options) throws {
        var point = [Double?](repeating: .nan, count: table.rows.count)
        var comma: [Double?] = point
        var units = [String](repeating: "", count: table.rows.count)
        for row in rows where !WrittenQuantity.isMissing(table.rows[row][column]) {
            let cell: String = table.rows[row][column]
            guard let quantity = WrittenQuantity(cell) else { throw table.error(row: row, cell, "is not a number") }
            point[row] = quantity.withPoint
            comma[row] = quantity.withComma
            units[row] = quantity.unit.isEmpty ? unitColumn.map { table.rows[row][$0] } ?? "" : quantity.unit
        }
        // Where commas separate the cells, 1.234 has a decimal point.
        let isPlain: Bool =
            (table.separator == "," || table.kinds.count == 1)
            && !rows.contains { table.rows[$0][column].contains(",") }
        numbers = try table.choose(
            point, or: comma, first: options.decimal.map { $0 == .point } ?? (isPlain ? true : nil),
            flags: "--decimal point or --decimal comma", text: { table.rows[$0][column] },
            tieBreak: { Self.usesDecimalPoint(table) })
        self.table = table
        self.column = column
        self.units = units
        converter = UnitConverter(isBinary: options.binaryUnits)
    }

    /// Returns the values of some rows in their most frequent unit, and a note if any was converted.
    func values(in rows: [Int]) throws -> (values: [Double], unit: String, note: String?) {
        // Zero is the same in any unit.
        let measured: [Int] = rows.filter { numbers[$0].isFinite && numbers[$0] != 0 }
        var counts: [String: Int] = [:]
        for row in measured { counts[units[row], default: 0] += 1 }
        let most: Int? = counts.values.max()
        guard let model = measured.first(where: { counts[units[$0]] == most }), counts.count > 1 else {
            return (rows.map { numbers[$0] }, measured.first.map { units[$0] } ?? "", nil)
        }
        let unit: String = units[model]
        var factors: [String: Double] = [unit: 1]
        var rates: [String] = []
        for row in measured where factors[units[row]] == nil {
            guard let factor = converter.factor(from: units[row], to: unit) else {
                let problem = "has a unit that cannot be converted to that of '\(text(model).prefix(60))'"
                throw table.error(row: row, text(row), problem)
            }
            factors[units[row]] = factor
            let sides: [String] = ["1", units[row], "=", String(format: "%.12g", factor), unit]
            rates.append(sides.filter { !$0.isEmpty }.joined(separator: " "))
        }
        let values: [Double] = rows.map { row in
            guard let factor = factors[units[row]], factor != 1 else { return numbers[row] }
            // Without rounding, 1.1 s would be 1100.0000000000002 ms.
            return Double(String(format: "%.15g", numbers[row] * factor)) ?? .nan
        }
        return (values, unit, "units were converted: \(MetricTable.list(rates))")
    }

    private func text(_ row: Int) -> String {
        let cell: String = table.rows[row][column]
        return WrittenQuantity(cell)?.unit == units[row] ? cell : "\(cell) \(units[row])"
    }

    /// Returns the decimal mark that the other columns show, or nil if they show none or both.
    private static func usesDecimalPoint(_ table: MetricTable) -> Bool? {
        let quantities = table.columns(of: .number).prefix(MetricTable.sampledRows).flatMap(table.sample)
            .compactMap(WrittenQuantity.init)
        let hasPoint: Bool = quantities.contains { $0.withComma == nil }
        return hasPoint == quantities.contains { $0.withPoint == nil } ? nil : hasPoint
    }
}
