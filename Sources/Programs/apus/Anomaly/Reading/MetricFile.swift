import ApusText
import ArgumentParser
import Foundation

/// The time series in a CSV export. docs/guides/operations/anomaly-command.md describes the layouts.
struct MetricFile {
    static let maxSeries: Int = 10_000

    private let table: MetricTable
    private let options: Options
    private(set) var series: [RecordedSeries] = []
    /// Whether the file has several series, so that the output must name them.
    private(set) var hasSeveralSeries: Bool = false
    /// Notes for the user on anything that was skipped, converted or assumed.
    private(set) var notes: [String] = []

    /// - Throws: `CSVError`, or a `ValidationError` that names the line and the cell, or the flag that is needed.
    init(_ text: String, options: Options) throws {
        let table = try MetricTable(text, headerLine: options.header)
        self.table = table
        self.options = options
        let columns: [Int] = Array(table.kinds.indices)
        let wanted: [Int] = try options.column.map { try table.column($0, flag: "--column", among: columns) }
        let (time, timeLike) = try timeColumns(except: wanted)
        let stamps: [TimeColumns.Stamp]? = try time?.read(table, order: options.dates)

        let rest: [Int] = columns.filter { !timeLike.contains($0) }
        let named: [Int] = wanted.isEmpty ? rest.filter { ["value", "_value"].contains(name($0)) } : wanted
        let keys = try keys(among: rest.filter { !named.contains($0) }, isValueKnown: !named.isEmpty, stamps: stamps)
        let others: [Int] = rest.filter { !keys.columns.contains($0) }
        let values: [Int] = named.isEmpty ? try valueColumns(among: others) : named
        let unit: Int? = others.first { values.count == 1 && table.heading($0).isOne(of: "unit", "units", "einheit") }
        let timing: RecordedSeries.Timing = time.map { $0.date.isEmpty ? .timeOfDay : .dates(options.zone) } ?? .rows
        try read(values, keys: keys, unit: unit, stamps: stamps, timing: timing)
        noteUnused(others.filter { !values.contains($0) && $0 != unit }, keys: keys, hasTime: time != nil)
    }

    private func name(_ column: Int) -> String { table.name(column).lowercased() }

    /// Returns the time of the rows, and all columns that hold times.
    private mutating func timeColumns(except values: [Int]) throws -> (chosen: TimeColumns?, all: Set<Int>) {
        let candidates: [TimeColumns] = TimeColumns.candidates(in: table, except: values)
        var all = Set(candidates.flatMap(\.all) + table.columns(of: .date))
        if options.time == ["none"] { return (nil, all) }
        guard options.time.isEmpty else {
            let chosen = try TimeColumns(named: options.time, in: table)
            all.formUnion(chosen.all)
            return (chosen, all)
        }
        let chosen: TimeColumns? = try TimeColumns.choose(from: candidates, in: table, order: options.dates)
        if let chosen, !chosen.all.contains(where: { table.heading($0).isTime }),
            candidates.count > 1 || table.header != nil && chosen.all.map({ table.kinds[$0] }) == [.number]
        {
            notes.append("the time is taken from \(table.list(chosen.all)); --time chooses another column")
        }
        return (chosen, all)
    }

    private func keys(among columns: [Int], isValueKnown: Bool, stamps: [TimeColumns.Stamp]?) throws -> SeriesKeys {
        let all: [Int] = Array(table.kinds.indices)
        let given: [Int]? =
            options.by.isEmpty
            ? nil : options.by == ["none"] ? [] : try options.by.map { try table.column($0, flag: "--by", among: all) }
        let numbers: [Int] = columns.filter { table.kinds[$0] == .number }
        let texts: [Int] = columns.filter { table.kinds[$0] == .text && !table.heading($0).isOne(of: "unit", "units") }
        let units: [Int] = columns.filter { table.kinds[$0] == .text && !texts.contains($0) }
        let candidates: [Int] = texts + units + (isValueKnown || numbers.count > 1 ? numbers : [])
        return SeriesKeys(given, candidates: candidates, in: table, times: stamps?.map(\.seconds))
    }

    private func valueColumns(among columns: [Int]) throws -> [Int] {
        let numbers: [Int] = columns.filter { table.kinds[$0] == .number }
        let metrics: [Int] = numbers.filter { !isIdentifier($0) }
        let found: [Int] = metrics.isEmpty ? numbers : metrics
        // Without a header, two columns of numbers might be the halves of one number with a decimal comma.
        if found.count > 1, table.header == nil {
            throw ValidationError(
                "the columns \(table.list(found)) have numbers but no names; choose with --column, "
                    + "or give --header if a line has the names")
        }
        guard let last = columns.last else { throw ValidationError("there is no column of values") }
        return found.isEmpty ? [last] : found
    }

    /// Returns whether a column of numbers holds IDs, the numbers of the rows, or bookkeeping of InfluxDB or Zabbix.
    private func isIdentifier(_ column: Int) -> Bool {
        if table.heading(column).isID { return true }
        if name(column) == "table" && table.header?.contains("_time") == true { return true }
        if name(column) == "ns" && table.header?.contains("clock") == true { return true }
        guard column == 0, let first = Int(table.rows[0][0]), first == 0 || first == 1 else { return false }
        return table.rows.indices.allSatisfy { Int(table.rows[$0][0]) == first + $0 }
    }

    private mutating func read(
        _ columns: [Int], keys: SeriesKeys, unit: Int?, stamps: [TimeColumns.Stamp]?, timing: RecordedSeries.Timing
    ) throws {
        let groups: [(name: String, rows: [Int])] = keys.series
        guard groups.count * columns.count <= Self.maxSeries else {
            throw ValidationError("there are more than \(Self.maxSeries) series; choose with --column or --by")
        }
        hasSeveralSeries = groups.count * columns.count > 1
        let wanted: [String] = options.series.map { $0.plainCode.lowercased() }
        var names: [String] = []
        let uses = Dictionary(grouping: columns, by: table.name)
        for column in columns {
            let title: String = table.name(column) + (uses[table.name(column)] == [column] ? "" : " #\(column + 1)")
            let all: [(name: String, rows: [Int])] = groups.map { group in
                (group.name.isEmpty ? title : columns.count > 1 ? "\(group.name) \(title)" : group.name, group.rows)
            }
            names += all.map(\.name)
            let selected = all.filter { wanted.isEmpty || wanted.contains($0.name.lowercased()) }
            let values = try ValueColumn(
                column, rows: selected.flatMap(\.rows).sorted(), unitColumn: unit, in: table, options: options)
            for (name, rows) in selected {
                let reading = try values.values(in: rows)
                let samples = samples(reading.values, rows: rows, stamps: stamps, isJoined: columns.count > 1)
                let one = try RecordedSeries(
                    name: name, unit: reading.unit, timing: timing, samples: samples, mayMix: options.by == ["none"])
                let prefix: String = hasSeveralSeries ? "\(name): " : ""
                notes += (one.notes + [reading.note].compactMap(\.self)).map { prefix + $0 }
                series.append(one)
            }
        }
        let known = Set(names.map { $0.lowercased() })
        if let unknown = wanted.firstIndex(where: { !known.contains($0) }) {
            let list: String = MetricTable.list(names.map { "'\($0.prefix(60))'" })
            throw ValidationError("--series \(options.series[unknown]) is none of \(list)")
        }
        guard series.contains(where: { $0.samples.contains { !$0.value.isNaN } }) else {
            throw ValidationError("all values are empty")
        }
    }

    /// - Parameter isJoined: whether the table has several columns of values. An empty cell then is no gap if another
    ///   row has a value for the same time.
    private func samples(
        _ values: [Double], rows: [Int], stamps: [TimeColumns.Stamp]?, isJoined: Bool
    ) -> [RecordedSeries.Sample] {
        let samples: [RecordedSeries.Sample] = rows.indices.map { index in
            let stamp: TimeColumns.Stamp? = stamps?[rows[index]]
            return RecordedSeries.Sample(
                line: table.rows[rows[index]].line, seconds: stamp?.seconds ?? Double(index),
                isLocal: stamp?.isLocal ?? false, value: values[index])
        }
        guard isJoined, values.contains(where: \.isNaN) else { return samples }
        let filled = Set(samples.filter { !$0.value.isNaN }.map(\.seconds))
        return samples.filter { !$0.value.isNaN || !filled.contains($0.seconds) }
    }

    /// Adds a note on the unused columns that the user might have expected to be read.
    private mutating func noteUnused(_ columns: [Int], keys: SeriesKeys, hasTime: Bool) {
        if let first = table.skipped.min(by: { $0.line < $1.line }) {
            let text: Substring = (first.cells.first { !$0.isEmpty } ?? "").prefix(60)
            let more: String = table.skipped.count > 1 ? ", like \(table.skipped.count - 1) more" : ""
            notes.append("line \(first.line) ('\(text)') is not a sample and was skipped\(more)")
        }
        let numbers: [Int] = columns.filter { table.kinds[$0] == .number && !isIdentifier($0) && table.varies($0) }
        if options.column.isEmpty, !numbers.isEmpty {
            notes.append("not analyzed: \(table.list(numbers)); --column selects columns")
        }
        for column in columns where [.text, .clock].contains(table.kinds[column]) && table.varies(column) {
            let cell: String = table.sample(column).first { WrittenQuantity($0) == nil } ?? ""
            let example = "\(table.list([column])) has cells such as '\(cell.prefix(60))'"
            if !hasTime, options.time.isEmpty, table.heading(column).isTime || cell.contains(":") {
                notes.append("\(example), which are not times; the rows are taken in the order of the file")
            } else if options.by.isEmpty, keys.couldSplit(by: column) {
                notes.append("\(example); if they name series, give --by")
            } else if options.column.isEmpty, table.sample(column).contains(where: \.startsWithDigit) {
                notes.append("\(example), which are not numbers, so it is not analyzed")
            }
        }
    }
}
