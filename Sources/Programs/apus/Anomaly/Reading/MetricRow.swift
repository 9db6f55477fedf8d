struct MetricRow {
    enum Kind {
        case missing, number, date, clock, text

        init(_ cell: String) {
            if WrittenQuantity.isMissing(cell) {
                self = .missing
            } else if WrittenQuantity(cell) != nil {
                self = .number
            } else if let time = WrittenTime(cell) {
                self = time.hasDate ? .date : .clock
            } else {
                self = .text
            }
        }

        var isTime: Bool { self == .date || self == .clock }
    }

    /// Smaller numbers are not taken for Unix times: in seconds, this is 1973.
    static let minEpoch: Double = 1e8
    private static let summaryWords: Set<String> = [
        "total", "totals", "subtotal", "sum", "average", "avg", "mean", "median", "min", "max", "minimum", "maximum",
        "summe", "gesamt", "gesamtergebnis", "ergebnis", "mittelwert", "durchschnitt", "somme", "moyenne", "suma",
        "promedio", "totale", "totaal", "合计", "合計",
    ]

    let line: Int
    var cells: [String]

    subscript(column: Int) -> String { column < cells.count ? cells[column] : "" }

    func kind(_ column: Int) -> Kind { Kind(self[column]) }

    /// Returns whether a cell is a written time, or a number that is large enough for a Unix time.
    func isTimestamp(_ column: Int) -> Bool {
        self[column].startsWithDigit && Double(self[column]) ?? 0 >= Self.minEpoch || kind(column).isTime
    }

    var hasNumber: Bool { cells.contains { Kind($0) == .number } }
    var hasTimestamp: Bool { cells.indices.contains(where: isTimestamp) }

    /// Whether it has several names, one of which is that of a time column.
    var namesTime: Bool {
        cells.count { !$0.isEmpty } > 1 && cells.contains { ColumnHeading($0).isTime } && !hasTimestamp
    }

    var isSummary: Bool {
        cells.contains { !$0.startsWithDigit && ColumnHeading($0).words.contains(where: Self.summaryWords.contains) }
    }
}
