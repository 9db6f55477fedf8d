import Foundation

/// A character encoding that a user can name, as with `--encoding`.
public struct TextEncoding: Hashable, Sendable, CustomStringConvertible {
    /// The default encoding of all text.
    public static let utf8 = Self("UTF-8", .utf8, mark: [0xEF, 0xBB, 0xBF])

    private static let all: [Self] = [
        .utf8,
        // The mark of UTF-32LE begins with that of UTF-16LE, so it comes first.
        Self("UTF-32LE", .utf32LittleEndian, mark: [0xFF, 0xFE, 0, 0], unitBytes: 4),
        Self("UTF-32BE", .utf32BigEndian, mark: [0, 0, 0xFE, 0xFF], unitBytes: 4),
        Self("UTF-16LE", .utf16LittleEndian, alias: "UTF-16", mark: [0xFF, 0xFE], unitBytes: 2),
        Self("UTF-16BE", .utf16BigEndian, mark: [0xFE, 0xFF], unitBytes: 2),
        Self("Windows-1250", .windowsCP1250), Self("Windows-1251", .windowsCP1251),
        Self("Windows-1252", .windowsCP1252), Self("Windows-1253", .windowsCP1253),
        Self("Windows-1254", .windowsCP1254), Self("Windows-1255", .core(0x505)), Self("Windows-1256", .core(0x506)),
        Self("Windows-1257", .core(0x507)), Self("Windows-1258", .core(0x508)), Self("Windows-874", .core(0x41D)),
        // As in browsers: Windows-1252 differs only in having € and quotes where ISO 8859-1 has control characters.
        Self("ISO-8859-1", .windowsCP1252, alias: "latin1"),
        Self("ISO-8859-2", .isoLatin2, alias: "latin2"), Self("ISO-8859-15", .core(0x20F), alias: "latin9"),
        // In Swift 6.3 on Linux, `.macOSRoman` returns the wrong letters.
        Self("MacRoman", .core(0), alias: "macintosh"),
        Self("CP437", .core(0x400)), Self("CP850", .core(0x410)),
        Self("CP866", .core(0x41B)), Self("KOI8-R", .core(0xA02)), Self("Shift_JIS", .shiftJIS, alias: "CP932"),
        Self("GBK", .core(0x421), alias: "CP936"), Self("GB18030", .core(0x632)),
        Self("EUC-KR", .core(0x422), alias: "CP949"), Self("Big5", .core(0x423), alias: "CP950"),
    ]

    /// The name, such as `Windows-1252`.
    public let description: String
    /// The byte-order mark, which only the Unicode encodings have.
    let mark: [UInt8]?
    private let alias: String?
    private let unitBytes: Int
    private let encoding: String.Encoding

    /// Looks up a name, ignoring letter case and punctuation.
    ///
    /// - Throws: `TextFile.Unreadable`, which lists the names.
    public static func named(_ name: String) throws(TextFile.Unreadable) -> Self {
        func key(_ name: String) -> String {
            name.lowercased().filter { $0.isLetter || $0.isNumber }.replacing("windows", with: "cp")
        }
        let wanted: String = key(name)
        if let known = all.first(where: { key($0.description) == wanted || $0.alias.map(key) == wanted }) {
            return known
        }
        let names: String = all.map(\.description).joined(separator: ", ")
        throw TextFile.Unreadable(description: "unknown encoding; the encodings are \(names)", line: nil)
    }

    /// Returns the encoding whose byte-order mark begins `bytes`.
    public static func marked(in bytes: [UInt8]) -> Self? {
        all.first { $0.mark.map { bytes.starts(with: $0) } ?? false }
    }

    /// Returns nil if the bytes are not valid in this encoding.
    func decode(_ bytes: ArraySlice<UInt8>) -> String? {
        // Foundation drops an incomplete last code unit.
        bytes.count.isMultiple(of: unitBytes) ? String(bytes: bytes, encoding: encoding) : nil
    }

    private init(
        _ name: String, _ encoding: String.Encoding, alias: String? = nil, mark: [UInt8]? = nil, unitBytes: Int = 1
    ) {
        description = name
        self.encoding = encoding
        self.alias = alias
        self.mark = mark
        self.unitBytes = unitBytes
    }
}

extension String.Encoding {
    /// Returns the encoding with this `CFStringEncoding` number. Foundation has constants for only a few.
    fileprivate static func core(_ number: UInt) -> Self { Self(rawValue: 0x8000_0000 | number) }
}
