import Foundation
import NIOCore
import SwiftProtobuf
import Testing

@testable import ApusRPC

/// The messages of `Codable` types against those that protoc's plug-in generates.
@Suite struct ProtobufCodingTests {
    static func encode<Value: Codable>(_ value: Value) throws -> [UInt8] {
        Array(try MessageCoding(Value.self).encode(value).readableBytesView)
    }

    static func decode<Value: Codable>(_ type: Value.Type = Value.self, _ bytes: [UInt8]) throws -> Value {
        try MessageCoding(type).decode(type, from: .init(bytes: bytes))
    }

    private func same<Value: Codable & Equatable>(_ value: Value, _ message: some Message) throws {
        let bytes: [UInt8] = try message.serializedBytes()
        #expect(try Self.encode(value) == bytes)
        #expect(try Self.decode(Value.self, bytes) == value)
    }

    @Test func `single values are in a message with one field`() throws {
        for number in [0, 1, 127, 128, -1, Int.max, .min] {
            try same(number, Google_Protobuf_Int64Value(Int64(number)))
            try same(UInt64(bitPattern: Int64(number)), Google_Protobuf_UInt64Value(UInt64(bitPattern: Int64(number))))
            try same(Int32(truncatingIfNeeded: number), Google_Protobuf_Int32Value(Int32(truncatingIfNeeded: number)))
            try same(Double(number), Google_Protobuf_DoubleValue(Double(number)))
            try same(Float(number), Google_Protobuf_FloatValue(Float(number)))
        }
        try same(-0.0, Google_Protobuf_DoubleValue(-0.0))
        for text in ["", "a", "ünïcödé 🐚", String(repeating: "x", count: 20_000)] {
            try same(text, Google_Protobuf_StringValue(text))
            try same(Data(text.utf8), Google_Protobuf_BytesValue(Data(text.utf8)))
            try same(Array(text.utf8), Google_Protobuf_BytesValue(Data(text.utf8)))
        }
        try same(true, Google_Protobuf_BoolValue(true))
        try same(false, Google_Protobuf_BoolValue(false))
    }

    @Test func `structures are as generated messages`() throws {
        try same(ProtobufSample(), Google_Protobuf_Type())
        try same(
            ProtobufSample(
                name: "Order",
                fields: [.init(), .init(kind: 3, number: -1, name: "id", packed: true, jsonName: "id")],
                oneofs: ["", "x"], sourceContext: .init(fileName: "a.proto"), syntax: 1, edition: "2023"),
            Google_Protobuf_Type.with { type in
                type.name = "Order"
                type.fields = [
                    .init(),
                    .with { field in
                        field.kind = .typeInt64
                        field.number = -1
                        field.name = "id"
                        field.packed = true
                        field.jsonName = "id"
                    },
                ]
                type.oneofs = ["", "x"]
                type.sourceContext.fileName = "a.proto"
                type.syntax = .proto3
                type.edition = "2023"
            })
    }

    struct Location: Codable, Equatable {
        enum CodingKeys: Int, CodingKey {
            case path = 1
            case span, leading, trailing
            case detached = 6
        }
        var path: [Int32] = []
        var span: [Int32] = []
        var leading: String?
        var trailing: String?
        var detached: [String] = []
    }

    @Test func `numbers are packed, both forms are read, and an optional value is written though it is zero`() throws {
        let location = Location(path: [1, 0, 300, -1], leading: "", detached: ["a"])
        try same(
            location,
            Google_Protobuf_SourceCodeInfo.Location.with {
                $0.path = [1, 0, 300, -1]
                $0.leadingComments = ""
                $0.leadingDetachedComments = ["a"]
            })
        #expect(try Self.decode(Location.self, [8, 1, 18, 1, 5, 8, 2, 10, 2, 3, 4]).path == [1, 2, 3, 4])
    }

    @Test func `dates are timestamps`() throws {
        struct Event: Codable, Equatable { var at: Date }
        for interval in [0, 0.25, -0.5, 1_234_567_890.123456, -978_307_200, -63_113_904_000] as [Double] {
            let date = Date(timeIntervalSinceReferenceDate: interval)
            let timestamp: [UInt8] = try Google_Protobuf_Timestamp(date: date).serializedBytes()
            let bytes = try Self.encode(Event(at: date))
            #expect(bytes == [10, UInt8(timestamp.count)] + timestamp)
            #expect(try Self.decode(Event.self, bytes).at == date)
        }
        #expect(throws: EncodingError.self) { try Self.encode(Event(at: Date(timeIntervalSince1970: 1e15))) }
        #expect(throws: EncodingError.self) { try Self.encode(Event(at: Date(timeIntervalSince1970: .nan))) }
    }

    struct Mixed: Codable, Equatable {
        enum Color: String, Codable, CaseIterable { case red, green }
        enum Level: Int, Codable { case low, high = 7 }

        var id: UUID
        var link: URL
        var price: Decimal
        var color: Color
        var level: Level
        var small: Int8
        var counts: [String: Int]
        var names: [Int32: String]
        var grid: [[Int]]
        var tags: Set<String>
        var parts: [String: [ProtobufSample.Context]]
        var limit: Int?
    }

    @Test func `types that protobuf lacks still survive a round trip`() throws {
        let mixed = Mixed(
            id: UUID(), link: URL(string: "https://example.com/a?b=c")!, price: Decimal(string: "-12.50")!,
            color: .green, level: .high, small: -128, counts: ["a": 1, "": 0], names: [-1: "x", 0: ""],
            grid: [[1], [], [2, 3]], tags: ["a", "b"], parts: ["p": [.init(fileName: "f")], "q": []], limit: 0)
        #expect(try Self.decode(Mixed.self, Self.encode(mixed)) == mixed)
        #expect(try Self.decode(Int?.self, Self.encode(Int?.none)) == nil)
        #expect(try Self.decode(Int?.self, Self.encode(Int?.some(0))) == 0)
        #expect(try Self.decode([[String]].self, Self.encode([["a"], []])) == [["a"], []])
    }

    final class Node: Codable {
        var name: String
        var next: Node?

        init(_ name: String, _ next: Node?) { (self.name, self.next) = (name, next) }
    }

    private func chain(_ count: Int) -> Node? { (0..<count).reduce(nil) { node, index in Node("\(index)", node) } }

    @Test func `recursive types have a depth limit`() throws {
        let bytes = try Self.encode(chain(100)!)
        #expect(try Self.decode(Node.self, bytes).next?.next?.name == "97")
        #expect(throws: EncodingError.self) { try Self.encode(chain(102)!) }
        let deep = try (0..<200).reduce(into: []) { bytes, _ in bytes = try Self.field(2, bytes) }
        let problem = #expect(throws: Problem.self) {
            try Self.decode(Node.self, deep)
        }
        #expect(problem?.detail?.contains("next.next") == true)
    }

    private static func field(_ number: UInt8, _ bytes: [UInt8]) throws -> [UInt8] {
        // Length and bytes, as a string or a message has them.
        [number << 3 | 2] + (try Google_Protobuf_BytesValue(Data(bytes)).serializedBytes() as [UInt8]).dropFirst()
    }

    @Test func `an error names the field`() throws {
        struct Line: Codable { var sku: String; var count: Int8 }
        struct Order: Codable { var lines: [Line]; var total: Int; var color: Mixed.Color }
        func field(_ bytes: [UInt8]) -> JSONValue? {
            let problem = #expect(throws: Problem.self) { try Self.decode(Order.self, bytes) }
            #expect(problem?.status == 422)
            return problem?.extensions["field"]
        }
        #expect(field([10, 0, 10, 2, 8, 1]) == "lines[1].sku", "a number where text belongs")
        #expect(field([10, 3, 10, 1, 0xFF]) == "lines[0].sku", "no UTF-8")
        #expect(field([10, 3, 16, 0xC8, 1]) == "lines[0].count", "200 in an Int8")
        #expect(field([10, 5, 10, 0xFF, 0xFF, 0xFF, 0x7F]) == "lines[0].sku", "a length that lies")
        #expect(field([10, 9, 1]) == "lines")
        #expect(field([16]) == "total")
        #expect(field([]) == "color", "no case is empty text")
        #expect(field([26, 4] + Array("blue".utf8)) == "color")
        struct Event: Codable { var at: Date; var inner: Location? }
        for bytes: [UInt8] in [[10, 1, 8], [10, 2, 16, 0xFF], [10, 6, 16, 0xFF, 0xFF, 0xFF, 0xFF, 0x7F]] {
            let problem = #expect(throws: Problem.self) { try Self.decode(Event.self, bytes) }
            #expect(problem?.extensions["field"] == "at")
        }
        // The first part ends within a field, for which the second one has the rest.
        let cut = #expect(throws: Problem.self) { try Self.decode(Event.self, [18, 1, 0x9A, 18, 3, 1, 1, 0]) }
        #expect(cut?.extensions["field"] == "inner")
    }

    @Test func `unknown fields are skipped, the last of several counts, and parts of a message are one`() throws {
        struct Pair: Codable, Equatable { var a: Int; var b: String; var inner: Location? }
        let bytes: [UInt8] = [
            8, 1, 0x78, 5, 0x7A, 2, 1, 2, 0x7B, 8, 1, 0x7C, 8, 2,
            26, 4, 26, 2, 0x68, 0x69, 18, 1, 0x78, 26, 2, 8, 7,
        ]
        #expect(try Self.decode(Pair.self, bytes) == Pair(a: 2, b: "x", inner: Location(path: [7], leading: "hi")))
    }

    @Test func `lists are bounded by the memory that they take`() throws {
        struct Wide: Codable { var a, b, c, d, e, f, g, h: Double; var s, t, u, v: String }
        let many = [UInt8]((0..<1_000_000).flatMap { _ in [10, 0] as [UInt8] })
        let problem = #expect(throws: Problem.self) { try Self.decode([Wide].self, many) }
        #expect(problem?.detail?.contains("too many values") == true)
    }

    @Test func `types that protobuf cannot represent are rejected by name`() {
        struct FromZero: Codable {
            enum CodingKeys: Int, CodingKey { case a, b }
            var a: Int
            var b: Int
        }
        let error = #expect(throws: TypeSchema.Unknown.self) { try MessageCoding(FromZero.self) }
        #expect(error?.place == "FromZero.a")
    }
}
