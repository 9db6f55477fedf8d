/// The columns whose values say which series a row belongs to, in a table that has several series below each other.
struct SeriesKeys {
    private struct Slot<Value: Hashable>: Hashable {
        let group: Int
        let value: Value
    }

    private static let maxCandidates: Int = 32
    /// A column with fewer rows for each of its values holds comments or IDs of events, and names no series.
    private static let minRowsPerSeries: Int = 4

    private let table: MetricTable
    private let times: [Double]?
    private(set) var columns: [Int] = []
    /// The series of each row, numbered in the order in which they first appear.
    private var groups: [Int]

    /// - Parameter columns: the keys, or nil to find them among `candidates`.
    init(_ columns: [Int]?, candidates: [Int], in table: MetricTable, times: [Double]?) {
        self.table = table
        self.times = times
        groups = Array(repeating: 0, count: table.rows.count)
        if let columns {
            for column in columns { add(column) }
        } else {
            find(among: Array(candidates.lazy.filter(table.varies).prefix(Self.maxCandidates)))
        }
        self.columns.sort()
    }

    var series: [(name: String, rows: [Int])] {
        var members = [[Int]](repeating: [], count: Self.count(groups))
        for (row, group) in groups.enumerated() { members[group].append(row) }
        return members.map { rows in
            let labels: [String] = columns.map { column in
                let cell: String = table.rows[rows[0]][column]
                return table.kinds[column] == .number ? "\(table.name(column))=\(cell)" : cell
            }
            let name: String = labels.filter { !$0.isEmpty }.joined(separator: " ")
            return (name.isEmpty && !columns.isEmpty ? "(empty)" : name, rows)
        }
    }

    /// Returns whether a column would split a series into parts that are long enough to be analyzed.
    func couldSplit(by column: Int) -> Bool {
        let split: [Int] = split(by: column)
        var sizes = [Int](repeating: 0, count: Self.count(split))
        for group in split { sizes[group] += 1 }
        return sizes.count { $0 > 30 } > Self.count(groups)
    }

    private mutating func find(among candidates: [Int]) {
        let texts: [Int] = candidates.filter { table.kinds[$0] != .number }
        // In the output of a Flux query, every column of text is a tag.
        let isFlux: Bool = table.header?.contains("_value") == true
        for column in candidates {
            let heading: ColumnHeading = table.heading(column)
            let isNamed: Bool = texts.contains(column) ? isFlux || heading.isSeries : heading.isID
            if isNamed, isCoarse(split(by: column)) { add(column) }
        }
        addColumnsThatSeparateEqualTimes(texts)
        // A metric with few distinct values separates some equal times by chance, but not all of them.
        var refined: SeriesKeys = self
        refined.addColumnsThatSeparateEqualTimes(candidates.filter { table.kinds[$0] == .number })
        if 20 * refined.repeats <= groups.count { self = refined }
        if columns.isEmpty, let column = texts.first(where: isRoundRobin) { add(column) }
    }

    private mutating func add(_ column: Int) {
        groups = split(by: column)
        columns.append(column)
    }

    private mutating func addColumnsThatSeparateEqualTimes(_ candidates: [Int]) {
        while repeats > 0 {
            let gains: [Int] = candidates.map(gain)
            guard let best = gains.max(), best > 0, let index = gains.firstIndex(of: best) else { return }
            add(candidates[index])
        }
    }

    /// The number of rows that repeat a time of their series.
    private var repeats: Int { times == nil ? 0 : groups.count - distinctTimes(groups).reduce(0, +) }

    /// Returns how many repeated times a column explains, or 0 if it does not behave like a key. Series are sampled at
    /// the same times, so with a key nearly every row outside the longest series repeats a time of that series.
    private func gain(of column: Int) -> Int {
        let split: [Int] = split(by: column)
        guard isCoarse(split) else { return 0 }
        let counts: [Int] = distinctTimes(split)
        var longest = [Int](repeating: 0, count: Self.count(groups))
        for (group, part) in zip(groups, split) { longest[group] = max(longest[group], counts[part]) }
        let before: Int = distinctTimes(groups).reduce(0, +)
        let after: Int = counts.reduce(0, +)
        let covered: Int = longest.reduce(0, +)
        let gain: Int = after - before
        guard gain >= min(10, groups.count / 4), 5 * gain >= 4 * (after - covered) else { return 0 }
        return table.kinds[column] != .number || 5 * covered >= 4 * before ? gain : 0
    }

    /// Returns whether the values of a column come in a fixed rotation, as hosts do that are polled one after another.
    private func isRoundRobin(_ column: Int) -> Bool {
        // In daily data the days of the week also rotate, but they do not name series.
        if let times, times.allSatisfy({ ($0 - times[0]).truncatingRemainder(dividingBy: 86_400) == 0 }) {
            return false
        }
        let split: [Int] = split(by: column)
        let order: [Int] = split.indices.sorted { times?[$0] ?? 0 < times?[$1] ?? 0 }
        let period: Int = Self.count(split)
        let matches: Int = zip(order, order.dropFirst(period)).count { split[$0] == split[$1] }
        let changes: Int = zip(order, order.dropFirst()).count { split[$0] != split[$1] }
        return isCoarse(split) && 10 * min(matches + period, changes + 1) >= 9 * order.count
    }

    private func isCoarse(_ groups: [Int]) -> Bool { Self.count(groups) * Self.minRowsPerSeries <= groups.count }

    private func split(by column: Int) -> [Int] {
        var numbers: [Slot<String>: Int] = [:]
        return zip(groups, table.rows).map { group, row in
            let slot = Slot(group: group, value: row[column])
            if let number = numbers[slot] { return number }
            let number: Int = numbers.count
            numbers[slot] = number
            return number
        }
    }

    private func distinctTimes(_ groups: [Int]) -> [Int] {
        var seen: Set<Slot<Double>> = []
        var counts = [Int](repeating: 0, count: Self.count(groups))
        for (group, time) in zip(groups, times ?? []) where seen.insert(Slot(group: group, value: time)).inserted {
            counts[group] += 1
        }
        return counts
    }

    private static func count(_ groups: [Int]) -> Int { (groups.max() ?? 0) + 1 }
}
