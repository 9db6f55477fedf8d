/// A table with borders and right-aligned cells, whose text wraps at spaces after 30 characters.
struct CtlTable {
    private static let cellWidth = 30

    var titles: [String]
    var rows: [[String]]

    var text: String {
        let rows = rows.map(Self.lines)
        let widths = titles.indices.map { column in
            ([titles[column]] + rows.joined().map { $0[column] }).map(\.count).max() ?? 0
        }
        let rule = "+" + widths.map { String(repeating: "-", count: $0 + 2) + "+" }.joined() + "\n"
        func row(_ cells: [String], _ align: (String, Int) -> String) -> String {
            "|" + zip(cells, widths).map { " \(align($0, $1)) |" }.joined() + "\n"
        }
        let head = row(titles.map { $0.uppercased() }) { cell, width in
            let left = (width - cell.count) / 2
            return Self.blank(left) + cell + Self.blank(width - cell.count - left)
        }
        let body = rows.joined().map { row($0) { cell, width in Self.blank(width - cell.count) + cell } }.joined()
        return rule + head + rule + body + (rows.isEmpty ? "" : rule)
    }

    private static func lines(_ row: [String]) -> [[String]] {
        let cells: [[String]] = row.map { $0.count > cellWidth ? $0.wrapped(to: cellWidth) : [$0] }
        let height = cells.map(\.count).max() ?? 0
        return (0..<height).map { line in cells.map { line < $0.count ? $0[line] : "" } }
    }

    private static func blank(_ count: Int) -> String { String(repeating: " ", count: count) }
}

extension String {
    /// Returns lines of at most `width` characters, broken at spaces. A longer word stays whole.
    func wrapped(to width: Int) -> [String] {
        split(separator: " ").reduce(into: []) { lines, word in
            guard let last = lines.last, last.count + word.count < width else { return lines.append(String(word)) }
            lines[lines.count - 1] = "\(last) \(word)"
        }
    }
}
