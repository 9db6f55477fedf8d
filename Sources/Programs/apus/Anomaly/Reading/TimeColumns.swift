/// The column that holds the time of each row, or the columns that hold its parts.
struct TimeColumns: Equatable {
    /// A time as the file has it.
    struct Stamp {
        /// The seconds since 1970, or since midnight if the file has no dates.
        let seconds: Double
        /// Whether `seconds` are those of a wall clock in an unknown zone, instead of UTC.
        let isLocal: Bool
    }

    /// The range of `MonotonicTime`.
    private static let maxSeconds: Double = 9e9
    /// The years 1982 to 2064, in a spreadsheet's days since 1900.
    static let serialDays: Range<Double> = 30_000..<60_000

    /// One column with a date or a whole time, or three with the year, the month and the day.
    var date: [Int] = []
    /// One column with the time of day, or up to three with the hour, the minute and the second.
    var clock: [Int] = []

    var all: [Int] { date + clock }

    func read(_ table: MetricTable, order: WrittenTime.DateOrder?) throws -> [Stamp] {
        let isNumeric: Bool = all.count == 1 && table.kinds[all[0]] == .number
        let stamps: [Stamp] = isNumeric ? try numbers(table) : try written(table, order: order)
        if let far = stamps.firstIndex(where: { !(abs($0.seconds) < Self.maxSeconds) }) {
            throw table.error(row: far, text(far, table), "is not between the years 1685 and 2254")
        }
        return stamps
    }

    /// Converts a Unix time in seconds, milliseconds, microseconds or nanoseconds, which it tells by their size.
    static func seconds(epoch: Double) -> Double {
        let units: [Double] = [1, 1e3, 1e6]
        return epoch / (units.first { abs(epoch) / $0 < 1e11 } ?? 1e9)
    }

    static func number(_ cell: String) -> Double? {
        if let number = Double(cell) ?? Double(cell.replacing(",", with: ".")) { return number }
        return WrittenQuantity(cell).flatMap { $0.unit.isEmpty ? $0.withPoint ?? $0.withComma : nil }
    }

    private static func seconds(serialDay: Double) -> Double { ((serialDay - 25_569) * 86_400).rounded() }

    private func text(_ index: Int, _ table: MetricTable) -> String {
        let row: MetricRow = table.rows[index]
        if all.count == 1 { return row[all[0]] }
        var day: String = date.map { row[$0] }.joined(separator: "-")
        if let serial = Double(day), Self.serialDays.contains(serial) {
            day = WrittenTime.text(seconds: Self.seconds(serialDay: serial))
        }
        // Spreadsheets add midnight to a date.
        if let midnight = day.firstRange(of: " 00:00") ?? day.firstRange(of: " 0:00") ?? day.firstRange(of: "T00:00") {
            day = String(day[..<midnight.lowerBound])
        }
        let time: String = clock.map { row[$0] }.joined(separator: ":")
        // An unformatted time of day is a fraction of the day.
        if table.kinds[clock.first ?? 0] == .number, let fraction = Self.number(time), (0..<1).contains(fraction) {
            return day + WrittenTime.text(seconds: fraction * 86_400).suffix(9)
        }
        return day + " " + time
    }

    private func written(_ table: MetricTable, order: WrittenTime.DateOrder?) throws -> [Stamp] {
        let times: [WrittenTime] = try table.rows.indices.map { row in
            guard let time = WrittenTime(text(row, table)), time.hasDate != date.isEmpty,
                clock.isEmpty || time.clock != nil
            else { throw table.error(row: row, text(row, table), "is not a time such as 2026-03-01 14:05:00") }
            return time
        }
        let yearFirst: [Double?] = times.map { $0.wallSeconds(.ymd) }
        let seconds: [Double] = try table.choose(
            order == .ymd ? yearFirst : times.map { $0.wallSeconds(.dmy) }, or: times.map { $0.wallSeconds(.mdy) },
            first: order.map { $0 != .mdy }, flags: "--dates dmy or --dates mdy", text: { text($0, table) })
        // A two-digit year rarely comes first, so that reading is used only if it is more plausible.
        if order == nil, case let other = yearFirst.compactMap(\.self), other.count == seconds.count, other != seconds {
            func span(_ times: [Double]) -> Double { (times.max() ?? 0) - (times.min() ?? 0) }
            if span(other) < span(seconds) || span(other) == span(seconds) && times[0].mayBeginWithYear {
                throw table.error(row: 0, text(0, table), "can be read in two ways; give --dates ymd, dmy or mdy")
            }
        }
        return zip(seconds, times).map { Stamp(seconds: $0 - ($1.offset ?? 0), isLocal: $1.offset == nil) }
    }

    private func numbers(_ table: MetricTable) throws -> [Stamp] {
        let numbers: [Double] = try table.rows.indices.map { row in
            guard let number = Self.number(text(row, table)) else {
                throw table.error(row: row, text(row, table), "is not a time")
            }
            return number
        }
        if numbers.allSatisfy(Self.serialDays.contains) {
            return numbers.map { Stamp(seconds: Self.seconds(serialDay: $0), isLocal: true) }
        }
        // A spreadsheet shows 1772373600000 as 1.77237E+12, and saves what it shows.
        if numbers.count > 1, numbers[0] == numbers[1], case let cell = text(0, table), cell.contains("E+") {
            throw table.error(row: 0, cell, "has lost digits of the time; export the column as text")
        }
        return numbers.map { Stamp(seconds: Self.seconds(epoch: $0), isLocal: false) }
    }
}
