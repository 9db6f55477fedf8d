enum SaleDate {
    /// Returns the days that a cell may mean, as `2026-01-31`. `1/2/26` has two readings, and other text has none.
    static func readings(of cell: String) -> [String] {
        let date: Substring = cell.prefix(11).prefix { $0.isNumber || "-./".contains($0) }
        let parts: [Substring] = date.split { !$0.isNumber }
        let numbers: [Int] = parts.compactMap { Int($0) }
        guard parts.count == 3, numbers.count == 3 else { return [] }
        func day(_ year: Int, _ month: Int, _ day: Int) -> String? {
            guard (1000...9999).contains(year), (1...12).contains(month), (1...31).contains(day) else { return nil }
            return "\(year)-\(month < 10 ? "0" : "")\(month)-\(day < 10 ? "0" : "")\(day)"
        }
        if parts[0].count == 4 { return [day(numbers[0], numbers[1], numbers[2])].compactMap(\.self) }
        let year: Int = parts[2].count == 2 ? 2000 + numbers[2] : numbers[2]
        let monthFirst: String? = date.contains(".") ? nil : day(year, numbers[0], numbers[1])
        return [day(year, numbers[1], numbers[0]), monthFirst].compactMap(\.self)
    }
}
