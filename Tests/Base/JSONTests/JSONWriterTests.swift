import ApusPrimitives
import Foundation
import TestSupport
import Testing

@testable import ApusJSON

/// The fast writer may leave a value to Foundation, but never writes it differently.
@Suite struct JSONWriterTests {
    @Test func `what is coded by hand is left to Foundation, or comes out the same`() throws {
        struct Odd: Encodable {
            let way: Int

            func encode(to encoder: any Encoder) throws {
                if way == 0 { throw CancellationError() }
                var list = encoder.unkeyedContainer()
                var copy = list
                try copy.encode(1)
                try? list.encode(way == 1 ? Odd(way: 0) : nil)
            }
        }
        for way in 1...2 { #expect(try JSONCoding.encodeQuickly(Odd(way: way)) == JSONCoding.encode(Odd(way: way))) }
    }

    @Test(arguments: Search.seeds(4, of: 1...2_000))
    func `values are written as Foundation does it, and read back equal`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var written = 0
        for _ in 0..<250 {
            let value = Everything.random(using: &random)
            let text = try JSONCoding.encode(value)
            if let fast = JSONWriter.encode(value) {
                written += 1
                #expect(String(decoding: fast, as: UTF8.self) == String(decoding: text, as: UTF8.self))
            }
            #expect(try JSONCoding.decode(Everything.self, from: text, strictly: true) == value)
        }
        #expect(written > 100)
    }

    @Test func `what is usual is not left to Foundation`() throws {
        let text = try #require(JSONWriter.encode([Everything.Part(name: "é\n", count: 3)]))
        #expect(String(decoding: text, as: UTF8.self) == #"[{"Count":3,"part_name":"é\n"}]"#)
    }

    @Test func `objects of several types at one depth keep their own members`() throws {
        struct Point: Encodable { let y: Double, x: Bool }
        struct Label: Encodable { let text: String, at: [Point] }
        struct Row: Encodable { let point: Point, label: Label, counts: [String: Int] }
        let rows = (0..<4).map { index in
            let point = Point(y: Double(index) / 2, x: index > 1)
            return Row(point: point, label: Label(text: "\(index)", at: [point, point]), counts: ["b": index, "a": 0])
        }
        #expect(try JSONWriter.encode(rows) == JSONCoding.encode(rows))
    }

    @Test func `UUIDs are written in lowercase wherever they are, and strings stay as they are`() throws {
        class Base: Encodable { let first = UUID(uuidString: "E621E1F8-C36C-495A-93FC-0C247A3E6E5F")! }
        final class Derived: Base {
            override func encode(to encoder: any Encoder) throws {
                var list = encoder.unkeyedContainer()
                try super.encode(to: list.superEncoder())
                var nested = list.nestedUnkeyedContainer()
                try nested.encode([first: Optional(first)])
                try list.encode(first.uuidString)
                try list.encode(["é": Int128.max])
            }
        }
        let upper = Base().first.uuidString
        let lower = upper.lowercased()
        let expected = #"[{"first":"\#(lower)"},[["\#(lower)","\#(lower)"]],"\#(upper)",{"é":\#(Int128.max)}]"#
        #expect(String(decoding: try JSONCoding.encodeQuickly(Derived()), as: UTF8.self) == expected)
        #expect(try JSONCoding.encode(Base()) == JSONWriter.encode(Base()))
    }
}
