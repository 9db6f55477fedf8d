public import ApusText

/// The text of a CSV file.
public struct CSVFile: Sendable {
    private static let signatures: [(start: [UInt8], format: String)] = [
        ([0x50, 0x4B, 3, 4], "a workbook (xlsx, ods, Numbers) or a ZIP archive"),
        ([0xD0, 0xCF, 0x11, 0xE0], "an Excel workbook (xls)"), ([0x1F, 0x8B], "a gzip archive"),
        (Array("%PDF".utf8), "a PDF document"),
    ]

    /// The text without a byte-order mark.
    public let text: String
    /// The encoding in which the file was read.
    public let encoding: TextEncoding

    /// Reads a file or a pipe for a command that has `--encoding`. The path `-` stands for standard input.
    ///
    /// - Throws: `CSVError` if it cannot be read or decoded, or has more than `maxBytes`.
    public init(path: String, encoding: TextEncoding, maxBytes: Int) throws(CSVError) {
        let bytes: [UInt8]?
        do {
            bytes = try TextFile.bytes(at: path == "-" ? "/dev/stdin" : path, maxBytes: maxBytes)
        } catch {
            throw CSVError("\(path): \(error)")
        }
        guard let bytes else { throw CSVError("the file has more than \(maxBytes) bytes; split it") }
        try self.init(bytes, encoding: encoding)
    }

    /// Decodes the bytes with `TextFile.decode`.
    ///
    /// - Parameter option: the flag or parameter that names an encoding, for error messages.
    /// - Throws: `CSVError` for a binary file, or text in another encoding.
    public init(_ bytes: [UInt8], encoding: TextEncoding = .utf8, option: String = "--encoding") throws(CSVError) {
        if let signature = Self.signatures.first(where: { bytes.starts(with: $0.start) }) {
            throw CSVError("the file is \(signature.format), not CSV; open it and save it as \"CSV UTF-8\"")
        }
        do {
            text = try TextFile.decode(bytes, as: encoding, option: option)
        } catch {
            throw CSVError(error.description)
        }
        self.encoding = TextEncoding.marked(in: bytes) ?? encoding
    }
}
