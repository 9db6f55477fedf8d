import ApusText
import Foundation
import Testing

@Suite struct TextFileTests {
    private static let text = "name: Zoë 🦅\r\nsize: 3\n"

    private func message(_ bytes: [UInt8], as name: String = "utf-8", option: String? = "--encoding") -> String {
        let error = #expect(throws: TextFile.Unreadable.self) {
            try TextFile.decode(bytes, as: .named(name), option: option)
        }
        return error?.description ?? ""
    }

    @Test(arguments: [String.Encoding.utf8, .utf16LittleEndian, .utf16BigEndian, .utf32LittleEndian, .utf32BigEndian])
    func `a byte-order mark names the encoding, and overrides the option`(encoding: String.Encoding) throws {
        let bytes = try #require(("\u{FEFF}" + Self.text).data(using: encoding))
        #expect(try TextFile.decode(bytes) == Self.text)
        #expect(try TextFile.decode(bytes, as: .named("latin1")) == Self.text)
        #expect(try TextFile.asciiCompatible(Array(bytes)) == Array(Self.text.utf8))
    }

    @Test func `text without a mark is UTF-8`() throws {
        #expect(try TextFile.decode(Self.text.utf8) == Self.text)
        #expect(try TextFile.decode([]) == "")
    }

    @Test(
        arguments: [
            ("windows-1250", [0x48, 0xF8, 0x65], "Hře"), ("CP1251", [0xD7, 0xE0, 0xE9], "Чай"),
            ("Windows-1252", [0x48, 0xF8, 0x80], "Hø€"), ("windows-1257", [0xE0], "ą"), ("latin1", [0xEB, 0x80], "ë€"),
            ("ISO_8859-2", [0xB9], "š"), ("macroman", [0x8E, 0x9F, 0xDB], "éü€"), ("cp850", [0x82], "é"),
            ("Shift JIS", [0x95, 0x5C, 0x5C], "表\\"), ("gbk", [0xD6, 0xD0], "中"), ("big5", [0xA4, 0xA4], "中"),
            ("euc-kr", [0xB0, 0xA1], "가"), ("utf-16", [0x61, 0], "a"), ("utf-16be", [0, 0x61], "a"),
            ("windows-1251", [0x61], "a"),
        ] as [(String, [UInt8], String)])
    func `a named encoding is read`(name: String, bytes: [UInt8], text: String) throws {
        #expect(try TextFile.decode(bytes, as: .named(name)) == text)
    }

    @Test func `an unknown name is rejected with the known ones`() {
        #expect(message([], as: "ansi").contains("Windows-1252"))
    }

    @Test(arguments: ["\n", "\r\n", "\r"])
    func `other bytes are rejected with the line and what to do`(end: String) {
        let bytes = Array("first\(end)Zo".utf8) + [0xEB]
        let plain = "line 2 has the byte 0xEB, which is not UTF-8; save the text as UTF-8"
        #expect(message(bytes, option: nil) == plain)
        #expect(message(bytes) == plain + ", or name its encoding with --encoding, such as windows-1252")
    }

    @Test(arguments: [String.Encoding.utf16LittleEndian, .utf16BigEndian, .utf32LittleEndian], ["a=1", "a=ë"])
    func `wide text without a mark is not read as a narrow encoding`(encoding: String.Encoding, text: String) throws {
        let bytes = Array(try #require(text.data(using: encoding)))
        #expect(message(bytes).contains("UTF-16 without a byte-order mark"))
        #expect(message(bytes, as: "latin1").contains("not text in ISO-8859-1"))
    }

    @Test(arguments: ["windows-1252", "utf-16"])
    func `UTF-8 is not garbled by a wrong option`(name: String) {
        #expect(message(Array("Zoë".utf8), as: name).hasPrefix("the text is UTF-8, not"))
    }

    @Test(
        arguments: [
            [0xFF, 0xFE, 0x41], [0xFF, 0xFE, 0x00, 0xD8], [0xFF, 0xFE, 0, 0, 0x41, 0], [0xEF, 0xBB, 0xBF, 0xEB],
        ] as [[UInt8]])
    func `damaged text with a mark is rejected, and no option would help`(bytes: [UInt8]) {
        #expect(message(bytes, as: "latin1").hasSuffix("save the text as UTF-8"))
    }
}
