import ApusCSV
import ApusText
import Testing

@Suite struct CSVTests {
    @Test(arguments: [",", ";", "\t", "|"], ["\n", "\r", "\r\n"])
    func `rows have their physical lines`(mark: String, end: String) throws {
        let lines = [
            "A; title, here", "", "id\(mark)name", "1\(mark) \"a \"\"b\"\"", "c\" ", mark, "2\(mark)27\" screen",
        ]
        let table = try CSVTable(lines.joined(separator: end), isHeading: ["id", "name"].contains)
        #expect(table.rows.map(\.line) == [1, 3, 4, 7])
        #expect(table.rows.suffix(2).map(\.cells) == [["1", "a \"b\"\nc"], ["2", "27\" screen"]])
    }

    @Test func `measurements have comments and normalized cells`() throws {
        let table = try CSVTable(measurements: "# a,\"b\r\n１;2,5\u{2028}3;")
        #expect(table.rows.map(\.cells) == [["1", "2,5"], ["3", ""]])
        #expect(table.rows.map(\.line) == [2, 3])
    }

    @Test func `formulas stay text and are read back`() throws {
        let cells = ["", "=1+1", "a\"b,\nc", "'tis"]
        #expect(CSV.line(cells) == "\"\",\"'=1+1\",\"a\"\"b,\nc\",\"'tis\"")
        #expect(try CSVTable(CSV.line(cells)) { _ in false }.rows[0].cells.map(CSV.unescaped) == cells)
    }

    @Test func `a file reports the encoding of its mark, or else the one that was named`() throws {
        let marked = try CSVFile([0xFF, 0xFE, 0x59, 0x01], encoding: .named("cp1250"))
        let named = try CSVFile([0xF8], encoding: .named("cp1250"))
        #expect([marked.text, marked.encoding.description] == ["ř", "UTF-16LE"])
        #expect([named.text, named.encoding.description] == ["ř", "Windows-1250"])
    }

    @Test(
        arguments: [
            ([0x50, 0x4B, 3, 4], "xlsx"), ([0xD0, 0xCF, 0x11, 0xE0], "(xls)"), ([0x1F, 0x8B, 8, 8], "gzip"),
            (Array("%PDF".utf8), "PDF"),
        ] as [([UInt8], String)], ["utf-8", "windows-1252", "utf-16"])
    func `a binary file is rejected with its format`(file: (bytes: [UInt8], format: String), encoding: String) {
        let error = #expect(throws: CSVError.self) { try CSVFile(file.bytes, encoding: .named(encoding)) }
        #expect(error?.description.contains(file.format) == true)
    }
}
