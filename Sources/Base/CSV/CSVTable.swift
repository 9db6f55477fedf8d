import ApusText

/// The rows of a CSV file (RFC 4180) that is separated by commas, semicolons, tabs or pipes.
///
/// Lines end with LF, CR or CRLF. A quote inside an unquoted cell, such as an inch mark, is ordinary text.
public struct CSVTable: Sendable {
    /// A record, which spans several lines if a quoted cell has line breaks.
    public struct Row: Sendable {
        /// The physical line on which the row begins, from 1.
        public let line: Int
        /// The cells without surrounding white space. Line breaks in them are LF.
        public var cells: [String] = []
        /// Whether text follows a closing quote, which means that a quote is missing or was not doubled.
        public var hasStrayQuote: Bool = false

        /// Returns the cell in a column from 0, or an empty string if the row is shorter.
        public subscript(column: Int) -> String { column < cells.count ? cells[column] : "" }
    }

    /// The separators in order of preference. The comma is last, because it may also be a decimal mark.
    private static let separators: [UInt8] = Array("\t;|,".utf8)
    private static let sampledLines: Int = 200
    private static let maxSampledBytes: Int = 1 << 15
    private static let maxCells: Int = 20_000_000

    /// The character between cells.
    public let separator: Character
    /// The rows that are not blank.
    public let rows: [Row]

    /// Reads a table of numbers and codes that may have no header. The separator is the one that a `sep=` line
    /// declares, or that most lines have. Cells are normalized with `plainCode`, and lines that begin with `# ` are
    /// comments.
    package init(measurements text: String) throws(CSVError) {
        try Self.checkMarks(in: text)
        let bytes = Array(String(text.lazy.map { $0.isNewline ? "\n" : $0 }).utf8)
        let lines = bytes.split(separator: 0x0A, maxSplits: Self.sampledLines).prefix(Self.sampledLines)
        let unquoted: [[UInt8]] = lines.filter { $0.first != UInt8(ascii: "#") }.map {
            $0.split(separator: CSV.quote, omittingEmptySubsequences: false).enumerated()
                .flatMap { $0.offset % 2 == 0 ? $0.element : [] }
        }
        var common = Self.separators.first { mark in
            guard 2 * unquoted.count(where: { $0.contains(mark) }) > unquoted.count else { return false }
            // The candidate is not the separator if the header lacks it and has as many commas as the first row.
            guard let first = unquoted.firstIndex(where: { $0.contains(mark) }), first > 0 else { return true }
            let commas: [Int] = unquoted[first - 1...first].map { $0.count { $0 == UInt8(ascii: ",") } }
            return commas[0] != commas[1] || commas[0] < 2
        }
        if lines.first?.count == 5, bytes.starts(with: "sep=".utf8) { common = bytes[4] }
        try self.init(bytes, separator: common ?? UInt8(ascii: ";"), hasComments: true, maxCells: .max) { $0.plainCode }
    }

    /// Reads a table that has a header in its first 200 lines and 32 KiB. Rows above the header are kept.
    ///
    /// - Parameter isHeading: recognizes the name of a column. The separator is the one that yields the most names in
    ///   one line, unless Excel's `sep=` line declares it.
    /// - Throws: `CSVError` for a quote that is not closed, more than 20 million cells, or more than 128 combining
    ///   marks in a row.
    public init(_ text: String, isHeading: (String) -> Bool) throws(CSVError) {
        try Self.checkMarks(in: text)
        let bytes = Array(text.utf8)
        let lines = bytes.prefix(Self.maxSampledBytes).split { $0 == 0x0A || $0 == 0x0D }.prefix(Self.sampledLines)
        var best: (separator: UInt8, headings: Int) = (UInt8(ascii: ","), 0)
        for line in lines {
            for mark in Self.separators where line.contains(mark) {
                let headings = line.split(separator: mark).count {
                    isHeading(String(decoding: $0.filter { $0 != CSV.quote }, as: UTF8.self).trimmed)
                }
                if headings > best.headings { best = (mark, headings) }
            }
        }
        if lines.first?.count == 5, bytes.starts(with: "sep=".utf8) { best.separator = bytes[4] }
        try self.init(bytes, separator: best.separator, hasComments: false, maxCells: Self.maxCells) { $0.trimmed }
    }

    private init(
        _ bytes: [UInt8], separator: UInt8, hasComments: Bool, maxCells: Int, normalize: (String) -> String
    ) throws(CSVError) {
        var scanner = CSVScanner(bytes, separator: separator)
        var rows: [Row] = []
        var count = 0
        while !scanner.isAtEnd {
            if hasComments, scanner.skipComment() { continue }
            var row = Row(line: scanner.line)
            repeat {
                let cell = try scanner.cell(of: &row)
                row.cells.append(cell.isEmpty ? cell : normalize(cell))
                count += 1
                guard count <= maxCells else { throw CSVError("the file has more than \(maxCells) cells; split it") }
            } while scanner.next() == separator
            if row.cells.contains(where: { !$0.isEmpty }) { rows.append(row) }
        }
        self.separator = Character(Unicode.Scalar(separator))
        self.rows = rows
    }

    private static func checkMarks(in text: String) throws(CSVError) {
        if CombiningMarks.exceed(in: text) { throw CSVError("the text has \(CombiningMarks.excess())") }
    }
}
