import Testing

@testable import ApusApp

struct OutboundParserTests {
    private typealias Event = OutboundStream.Event

    /// Parses `text` in chunks of `size` bytes.
    private func parse<Element>(
        _ text: String, by size: Int, maxBytes: Int = 100, _ next: (inout OutboundParser) throws -> Element?
    ) throws -> [Element] {
        var parser = OutboundParser(maxBytes: maxBytes)
        var rest = Array(text.utf8)[...]
        var elements: [Element] = []
        while !parser.hasEnded {
            parser.append(rest.isEmpty ? nil : Array(rest.prefix(size)))
            rest = rest.dropFirst(size)
            while let element = try next(&parser) { elements.append(element) }
        }
        return elements
    }

    @Test(arguments: [1, 2, 3, 5, 1_000])
    func `lines do not depend on where the chunks end`(size: Int) throws {
        let lines = try parse("\u{FEFF}a\r\n\r\nbé\rc\n\nlast", by: size) { try $0.nextLine() }
        #expect(lines.map { String(decoding: $0, as: UTF8.self) } == ["a", "", "bé", "c", "", "last"])
    }

    @Test(arguments: [1, 2, 3, 5, 1_000])
    func `events follow the HTML standard`(size: Int) throws {
        let text =
            ": comment\n\ndata: a\r\ndata:  b:c\r\n\r\nevent: delta\nid: 7\nretry: 5\ndata:d\n\n"
            + "event: empty\n\nid: x\0\ndata\n\n: the end\n"
        let expected = [
            Event(type: "message", data: "a\n b:c", id: nil), Event(type: "delta", data: "d", id: "7"),
            Event(type: "message", data: "", id: "7"),
        ]
        #expect(try parse(text, by: size) { try $0.nextEvent() } == expected)
    }

    @Test(arguments: ["data: a", "data: a\n", "event: a\n"])
    func `a body must not end within an event`(text: String) {
        #expect(throws: OutboundParser.ParseError.endsWithinEvent) { try parse(text, by: 3) { try $0.nextEvent() } }
    }

    @Test(arguments: [1, 1_000])
    func `a line, an event and a collected body are bounded, and their number is not`(size: Int) throws {
        let tooLarge = OutboundParser.ParseError.tooLarge
        #expect(try parse("12345678\n12345678", by: size, maxBytes: 8) { try $0.nextLine() }.count == 2)
        #expect(throws: tooLarge) { try parse("123456789", by: size, maxBytes: 8) { try $0.nextLine() } }
        let eight = "data:12\ndata:45\ndata:78\n"
        #expect(try parse("\(eight)\n\(eight)\n", by: size, maxBytes: 8) { try $0.nextEvent() }.count == 2)
        #expect(throws: tooLarge) { try parse("\(eight)data\n\n", by: size, maxBytes: 8) { try $0.nextEvent() } }
        #expect(try parse("1234\n678", by: size, maxBytes: 8) { try $0.rest() }.map(\.count) == [8])
        #expect(throws: tooLarge) { try parse("1234\n6789", by: size, maxBytes: 8) { try $0.rest() } }
    }
}
