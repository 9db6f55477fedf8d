/// Writes CSV that is safe to open in a spreadsheet.
public enum CSV {
    /// Returns one row of RFC 4180 without a line end. Every cell is quoted, and a cell that a spreadsheet would run as
    /// a formula gets a leading apostrophe.
    public static func line(_ cells: [String]) -> String {
        var bytes: [UInt8] = []
        for cell in cells {
            if !bytes.isEmpty { bytes.append(UInt8(ascii: ",")) }
            bytes.append(quote)
            if isFormula(cell.unicodeScalars) { bytes.append(UInt8(ascii: "'")) }
            for byte in cell.utf8 {
                if byte == quote { bytes.append(quote) }
                bytes.append(byte)
            }
            bytes.append(quote)
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Removes one leading apostrophe from a formula that `line` or another exporter has escaped with apostrophes.
    public static func unescaped(_ cell: String) -> String {
        let scalars = cell.unicodeScalars
        return scalars.first == "'" && isFormula(scalars.drop { $0 == "'" }) ? String(scalars.dropFirst()) : cell
    }

    static let quote: UInt8 = UInt8(ascii: "\"")

    private static func isFormula(_ scalars: some Sequence<Unicode.Scalar>) -> Bool {
        scalars.first { !$0.properties.isWhitespace }.map("=+-@＝＋－＠".unicodeScalars.contains) ?? false
    }
}

/// The reason why a file cannot be read as CSV.
public struct CSVError: Error, Hashable, CustomStringConvertible {
    /// The cause, with its line if it has one.
    public let description: String

    init(_ description: String) {
        self.description = description
    }
}
