import ArgumentParser

extension TimeColumns {
    /// The years 2001 to 2039. Numbers in a column without a telling name are times only in this range.
    private static let recentSeconds: Range<Double> = 1e9..<2.2e9
    private static let maxCandidates: Int = 16

    /// Returns the columns that `--time` names: a time, a date and a time of day, or the parts from the year down.
    init(named names: [String], in table: MetricTable) throws {
        let columns: [Int] = try names.map { try table.column($0, flag: "--time", among: Array(table.kinds.indices)) }
        let clocks: [Int] = columns.filter { table.kinds[$0] == .clock }
        let others: [Int] = columns.filter { table.kinds[$0] != .clock }
        let isInParts: Bool = others.count >= 3 && table.kinds[others[0]] == .number
        self.init(date: Array(others.prefix(isInParts ? 3 : 1)), clock: others.dropFirst(isInParts ? 3 : 1) + clocks)
    }

    /// Returns everything that could be the time of the rows.
    ///
    /// - Parameter values: columns that are known to hold values.
    static func candidates(in table: MetricTable, except values: [Int]) -> [TimeColumns] {
        let numbers: [Int] = table.columns(of: .number).filter { !values.contains($0) }
        let hasValues: Bool = table.columns(of: .number).count > 1 || !table.columns(of: .text, .missing).isEmpty
        func part(_ names: String...) -> Int? {
            numbers.first { table.heading($0).words.count == 1 && names.contains(table.heading($0).words[0]) }
        }
        let clockParts: [Int] = [part("hour", "stunde"), part("minute"), part("second", "sekunde")]
            .prefix { $0 != nil }.compactMap(\.self)
        var dates: [[Int]] = table.columns(of: .date).map { [$0] }
        if let year = part("year", "jahr"), let month = part("month", "monat"), let day = part("day", "tag") {
            dates.append([year, month, day])
        }
        if hasValues { dates += numbers.filter { isTimestamp($0, in: table) }.map { [$0] } }
        let found: [TimeColumns] = dates.prefix(maxCandidates).flatMap { date in
            let clocks: [[Int]] =
                isDateOnly(date, in: table) ? Self.clocks(for: date, parts: clockParts, in: table) : []
            return (clocks.isEmpty ? [[]] : clocks).map { TimeColumns(date: date, clock: $0) }
        }
        if !found.isEmpty { return found }
        if case let clocks = table.columns(of: .clock), !clocks.isEmpty {
            return clocks.map { TimeColumns(clock: [$0]) }
        }
        // Seconds since the start of a recording, or a Unix time under any name.
        let lastNumbers: Int? = table.columns(of: .number).last
        let counted: Int? = numbers.first { column in
            let heading: ColumnHeading = table.heading(column)
            let sample: [Double] = table.sample(column).compactMap(number)
            if heading.isTime, heading.words.count == 1 { return true }
            if heading.startsWithTime { return isOrdered(sample) }
            return column != lastNumbers && looksLikeUnixTimes(sample)
        }
        return hasValues ? counted.map { [TimeColumns(date: [$0])] } ?? [] : []
    }

    /// Returns the candidate that is the time of the samples.
    ///
    /// - Throws: `ValidationError` if several are equally plausible and disagree.
    static func choose(
        from candidates: [TimeColumns], in table: MetricTable, order: WrittenTime.DateOrder?
    ) throws -> TimeColumns? {
        var left: [TimeColumns] = candidates
        func prefer(_ isBetter: (TimeColumns) -> Bool) {
            if left.count > 1, case let better = left.filter(isBetter), !better.isEmpty { left = better }
        }
        prefer { $0.all.contains(where: table.varies) }
        prefer { !$0.clock.isEmpty || !isDateOnly($0.date, in: table) }
        prefer { $0.all.allSatisfy { table.heading($0).isTime } }
        guard left.count > 1 else { return left.first }
        // The start and the end of an interval, or one time in two zones, give the same verdicts.
        let readings: [[Stamp]] = left.compactMap { try? $0.read(table, order: order) }
        let columns: [Int] = Set(left.flatMap(\.all)).sorted()
        let values: [Int] = table.columns(of: .number).filter { $0 > columns[0] && !columns.contains($0) }
        // In tables that stand side by side, each time belongs to its own values.
        let isSideBySide: Bool = Set(values.map { $0 > columns[columns.count - 1] }).count == 2
        let agree: Bool = readings.dropFirst().allSatisfy { other in
            let shift: Double = isSideBySide ? 0 : other[0].seconds - readings[0][0].seconds
            return zip(other, readings[0]).allSatisfy { abs($0.seconds - $1.seconds - shift) < 1 }
        }
        guard agree, readings.count == left.count else {
            throw ValidationError("the columns \(table.list(columns)) could be the time; choose with --time")
        }
        return left[0]
    }

    /// Returns whether a column of numbers has the name of a time and the size of a Unix time or a spreadsheet's date.
    private static func isTimestamp(_ column: Int, in table: MetricTable) -> Bool {
        let heading: ColumnHeading = table.heading(column)
        guard heading.isTime || heading.words.last == "timestamp" || table.header == nil && column == 0 else {
            let isUnnamed: Bool = table.header == nil && column != table.columns(of: .number).last
            return (heading.endsWithTime || isUnnamed) && looksLikeUnixTimes(table.sample(column).compactMap(number))
        }
        let sample: [Double] = table.sample(column).compactMap(number)
        if table.header != nil, sample.allSatisfy(serialDays.contains) { return !sample.isEmpty }
        // Beside a written time, `time_ns` is more likely a latency.
        let isAlone: Bool = table.columns(of: .date).isEmpty
        let count: Int = sample.count {
            isAlone ? $0 >= MetricRow.minEpoch : recentSeconds.contains(seconds(epoch: $0))
        }
        return 2 * count > sample.count
    }

    private static func isDateOnly(_ date: [Int], in table: MetricTable) -> Bool {
        guard date.count == 1 else { return true }
        return table.rows.allSatisfy { row in
            if let number = Double(row[date[0]]), serialDays.contains(number) { return number == number.rounded() }
            return table.kinds[date[0]] == .date && WrittenTime(row[date[0]])?.clock ?? 0 == 0
        }
    }

    /// Returns the columns that could hold the time of day of a date.
    private static func clocks(for date: [Int], parts: [Int], in table: MetricTable) -> [[Int]] {
        let hasRepeats: Bool = Set(table.rows.map { row in date.map { row[$0] } }).count < table.rows.count
        let named: [Int] = table.kinds.indices.filter { column in
            guard !date.contains(column), table.heading(column).isTime else { return false }
            switch table.kinds[column] {
            case .clock: return true
            case .text: return hasRepeats
            case .number: return hasRepeats && table.columns(of: .number).count > 1 && !isTimestamp(column, in: table)
            case .date, .missing: return false
            }
        }
        // Beside dates that never repeat, an unnamed 00:01:30 is more likely a duration.
        let clocks: [Int] = named.isEmpty && hasRepeats ? table.columns(of: .clock) : named
        if let next = clocks.first(where: { $0 - 1 == date.last }) { return [[next]] }
        return clocks.isEmpty && !parts.isEmpty ? [parts] : clocks.prefix(maxCandidates).map { [$0] }
    }

    private static func looksLikeUnixTimes(_ numbers: [Double]) -> Bool {
        numbers.allSatisfy { recentSeconds.contains(seconds(epoch: $0)) } && isOrdered(numbers)
            && Set(numbers).count > 1
    }

    /// Returns whether nine of ten steps go in the same direction.
    private static func isOrdered(_ numbers: [Double]) -> Bool {
        let steps: [Double] = zip(numbers.dropFirst(), numbers).map { $0 - $1 }
        return 10 * min(steps.count { $0 < 0 }, steps.count { $0 > 0 }) <= steps.count
    }
}
