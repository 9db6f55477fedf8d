/// Lays out rows for a terminal, in columns as wide as their widest cell.
public enum TextTable {
    /// - Parameter textColumns: the number of left-aligned columns. The others hold figures, and are right-aligned.
    package static func lines(_ rows: [[String]], textColumns: Int) -> [String] {
        let widths: [Int] = (0..<(rows.map(\.count).max() ?? 0)).map { column in
            rows.compactMap { $0.dropFirst(column).first?.count }.max() ?? 0
        }
        return rows.map { row in
            row.enumerated().map { column, cell in
                let padding = String(repeating: " ", count: widths[column] - cell.count)
                return column >= textColumns ? padding + cell : column == row.count - 1 ? cell : cell + padding
            }.joined(separator: "  ")
        }
    }

    /// Returns a table of a name and its figures in each row. Each line ends with a newline.
    public static func text(_ rows: [[String]]) -> String { lines(rows, textColumns: 1).map { $0 + "\n" }.joined() }
}
