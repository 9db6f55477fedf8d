/// Splits UTF-8 into cells and counts physical lines.
struct CSVScanner {
    private let bytes: [UInt8]
    private let separator: UInt8
    private var offset: Int = 0
    private(set) var line: Int = 1

    init(_ bytes: [UInt8], separator: UInt8) {
        self.bytes = bytes
        self.separator = separator
    }

    var isAtEnd: Bool { offset == bytes.count }

    /// Consumes one byte. Every kind of line end is returned as one LF.
    mutating func next() -> UInt8? {
        guard !isAtEnd else { return nil }
        let byte = bytes[offset]
        offset += 1
        guard byte == 0x0A || byte == 0x0D else { return byte }
        if byte == 0x0D { _ = skip(0x0A) }
        line += 1
        return 0x0A
    }

    mutating func skipComment() -> Bool {
        guard bytes[offset...].starts(with: "# ".utf8) else { return false }
        while let byte = next(), byte != 0x0A {}
        return true
    }

    /// Consumes a cell up to its separator or line end.
    mutating func cell(of row: inout CSVTable.Row) throws(CSVError) -> String {
        let start = text(until: CSV.quote)
        guard skip(CSV.quote) else { return start }
        guard start.allSatisfy(\.isWhitespace) else { return start + "\"" + text(until: separator) }
        var quoted: [UInt8] = []
        while true {
            guard let byte = next() else { throw CSVError("line \(row.line) opens a quote that is never closed") }
            if byte == CSV.quote, !skip(CSV.quote) { break }
            quoted.append(byte)
        }
        let rest = text(until: separator)
        if !rest.allSatisfy(\.isWhitespace) { row.hasStrayQuote = true }
        return String(decoding: quoted, as: UTF8.self) + rest
    }

    private mutating func text(until stop: UInt8) -> String {
        let start = offset
        while !isAtEnd, case let byte = bytes[offset], byte != stop, byte != separator, byte != 0x0A, byte != 0x0D {
            offset += 1
        }
        return start == offset ? "" : String(decoding: bytes[start..<offset], as: UTF8.self)
    }

    private mutating func skip(_ byte: UInt8) -> Bool {
        guard !isAtEnd, bytes[offset] == byte else { return false }
        offset += 1
        return true
    }
}
