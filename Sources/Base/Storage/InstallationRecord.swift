import ApusPrimitives

/// The content of the file `installation`: lines of text with the format, the ID, one part each, and a checksum.
package struct InstallationRecord: Equatable, Sendable {
    package struct Entry: Equatable, Sendable {
        package let kind: Installation.Part.Kind
        let wayOut: Installation.WayOut
        /// A file's digest, or a mark's identity.
        package var identity = "-"
        /// The number of bytes of a `constant` file or of a log's head, or a mark's generation.
        package var number: UInt64 = 0
    }

    /// Formats 1 and 2 had no record.
    static let format = 3
    private static let title = "apus installation, format "
    private static let idDigits = 32

    package let id: String
    package var entries: [String: Entry] = [:]

    /// - Parameter id: nil draws a new one.
    init(id: String?) {
        self.id = id ?? (0..<Self.idDigits).map { _ in String(Int.random(in: 0..<16), radix: 16) }.joined()
    }

    /// Returns nil if the bytes are damaged.
    init?(decoding bytes: [UInt8]) {
        var lines = bytes.split(separator: 0x0A)
        guard Self.format(of: bytes) == Self.format, lines.count >= 3, let last = lines.popLast(),
            last.elementsEqual(Self.checksumLine(bytes[..<last.startIndex]).utf8)
        else { return nil }
        let rows = lines.dropFirst().map { line in
            line.split(separator: 0x09, omittingEmptySubsequences: false).map { String(decoding: $0, as: UTF8.self) }
        }
        id = rows[0][0]
        for row in rows.dropFirst() {
            guard row.count == 5, let kind = Installation.Part.Kind(rawValue: row[1]),
                let wayOut = Installation.WayOut(rawValue: row[2]), let number = UInt64(row[4])
            else { return nil }
            entries[row[0]] = Entry(kind: kind, wayOut: wayOut, identity: row[3], number: number)
        }
    }

    var encoded: [UInt8] {
        var text = "\(Self.title)\(Self.format)\n\(id)\n"
        for (name, entry) in entries.sorted(by: { $0.key < $1.key }) {
            text += "\(name)\t\(entry.kind.rawValue)\t\(entry.wayOut.rawValue)\t\(entry.identity)\t\(entry.number)\n"
        }
        return Array("\(text)\(Self.checksumLine(Array(text.utf8)[...]))\n".utf8)
    }

    static func format(of bytes: [UInt8]) -> Int? {
        guard bytes.starts(with: title.utf8) else { return nil }
        return Int(String(decoding: bytes.dropFirst(title.utf8.count).prefix { $0 != 0x0A }, as: UTF8.self))
    }

    static func isID(_ text: String) -> Bool { text.utf8.count == idDigits && text.allSatisfy(\.isHexDigit) }

    private static func checksumLine(_ bytes: ArraySlice<UInt8>) -> String {
        DiskFolder.name("checksum ", UInt64(CRC32C.checksum(bytes)))
    }
}
