import ApusText

/// The text of a file in one of the encodings in which spreadsheets save CSV.
public struct CSVFile: Sendable {
    /// The characters of the bytes 0x80 to 0x9F. The other bytes of Windows-1252 are their own code points.
    private static let windows1252: [Unicode.Scalar] = Array("€?‚ƒ„…†‡ˆ‰Š‹Œ?Ž??‘’“”•–—˜™š›œ?žŸ".unicodeScalars)
    private static let signatures: [(start: [UInt8], format: String)] = [
        ([0x50, 0x4B, 3, 4], "a workbook (xlsx, ods, Numbers) or a ZIP archive"),
        ([0xD0, 0xCF, 0x11, 0xE0], "an Excel workbook (xls)"), ([0x1F, 0x8B], "a gzip archive"),
        (Array("%PDF".utf8), "a PDF document"),
    ]
    private static let advice: String = "save it as \"CSV UTF-8\""

    /// The text without a byte-order mark.
    public let text: String
    /// `UTF-8`, `UTF-16`, `UTF-32` or `Windows-1252`.
    public let encoding: String

    /// Reads a file or a pipe. The path `-` stands for standard input.
    ///
    /// - Throws: `CSVError` if it cannot be read or decoded, or has more than `maxBytes`.
    public init(path: String, maxBytes: Int) throws(CSVError) {
        let bytes: [UInt8]?
        do {
            bytes = try TextFile.bytes(at: path == "-" ? "/dev/stdin" : path, maxBytes: maxBytes)
        } catch {
            throw CSVError("\(path): \(error)")
        }
        guard let bytes else { throw CSVError("the file has more than \(maxBytes) bytes; split it") }
        try self.init(bytes)
    }

    /// Decodes Unicode as `TextFile` does, and other text as Windows-1252.
    ///
    /// - Throws: `CSVError` for a binary file, damaged Unicode, or text that is implausible in Windows-1252.
    public init(_ bytes: [UInt8]) throws(CSVError) {
        if let signature = Self.signatures.first(where: { bytes.starts(with: $0.start) }) {
            throw CSVError("the file is \(signature.format), not CSV; open it and \(Self.advice)")
        }
        let isWide = bytes.prefix(2).contains(0) || Set(bytes.prefix(2)) == [0xFE, 0xFF]
        if !isWide, let offset = bytes.firstIndex(of: 0) {
            throw CSVError("line \(Self.line(at: offset, in: bytes)) has a NUL byte, so the file is binary or damaged")
        }
        let decoded: String?
        do {
            decoded = try TextFile.decode(bytes)
        } catch {
            guard !isWide, !Self.hasUTF8(bytes) else { throw CSVError(error.description) }
            decoded = nil
        }
        if let decoded {
            let isUTF32 = bytes.starts(with: [0xFF, 0xFE, 0, 0]) || bytes.starts(with: [0, 0])
            text = decoded
            encoding = isUTF32 ? "UTF-32" : isWide ? "UTF-16" : "UTF-8"
        } else {
            text = try Self.decodeWindows1252(bytes)
            encoding = "Windows-1252"
        }
    }

    /// Returns whether there is a byte-order mark, or UTF-8 letters or punctuation that are unlikely in Windows-1252.
    private static func hasUTF8(_ bytes: [UInt8]) -> Bool {
        String(decoding: bytes, as: UTF8.self).unicodeScalars.contains {
            (0xA0...0x17F).contains($0.value) || (0x2000...0x20FF).contains($0.value) || $0 == "\u{FEFF}"
        }
    }

    private static func decodeWindows1252(_ bytes: [UInt8]) throws(CSVError) -> String {
        let western = WesternText(bytes)
        var utf8: [UInt8] = []
        for (offset, byte) in bytes.enumerated() {
            guard byte >= 0x80 else {
                utf8.append(byte)
                continue
            }
            let scalar = byte < 0xA0 ? windows1252[Int(byte) - 0x80] : Unicode.Scalar(byte)
            guard scalar != "?", western.isPlausible(scalar, at: offset) else {
                throw CSVError("line \(line(at: offset, in: bytes)) is neither UTF-8 nor Windows-1252; \(advice)")
            }
            utf8 += scalar.utf8
        }
        return String(decoding: utf8, as: UTF8.self)
    }

    private static func line(at offset: Int, in bytes: [UInt8]) -> Int {
        1 + (0..<offset).count { bytes[$0] == 0x0A || bytes[$0] == 0x0D && bytes[$0 + 1] != 0x0A }
    }
}
