import Foundation
import Testing

@testable import ApusRPC

/// Decodes the output of Go's gob into Swift types.
@Suite struct GobDecodingTests {
    @Test func `every kind of field arrives`() throws {
        let values = try GobSamples.go()
        #expect(try values["everything"]?.decode() == GoSide.Everything.full)
        #expect(try values["again"]?.decode() == GoSide.Everything.full, "its types are defined once")
    }

    @Test func `omitted fields are zero`() throws {
        #expect(try GobSamples.go()["nothing"]?.decode() == GoSide.Everything())
    }

    @Test func `top-level values are decoded`() throws {
        let values = try GobSamples.go()
        #expect(
            try ["int", "zero", "-1", "min", "max", "-129"].map { try values[$0]?.decode() } == [
                7, 0, -1, .min, .max, -129,
            ])
        #expect(try values["umax"]?.decode() == UInt64.max)
        #expect(try values["true"]?.decode() == true)
        #expect(try values["17.0"]?.decode() == 17.0 && values["inf"]?.decode() == -Double.infinity)
        #expect(try values["nan"]?.decode(Double.self).isNaN == true)
        #expect(try values["text"]?.decode() == "hello" && values["empty"]?.decode() == "")
        #expect(try values["bytes"]?.decode() == Data([1, 2, 3]) && values["bytes"]?.decode() == [1, 2, 3] as [UInt8])
        #expect(try values["texts"]?.decode() == ["a", "", "b"] && values["texts"]?.decode() == Set(["a", "", "b"]))
        #expect(try values["nil"]?.decode() == [Int]() && values["array"]?.decode() == [1, 0, 2])
        #expect(try values["map"]?.decode() == ["x": true])
        #expect(try values["time"]?.decode() == Date(timeIntervalSince1970: 0))
    }

    @Test func `interfaces hold values of registered types`() throws {
        GoInterface.register(GoSide.Circle.self, as: "main.Circle")
        let values = try #require(try GobSamples.go()["interfaces"]?.decode([GoInterface].self)).map(\.value)
        #expect(values.count == 7 && values[0] as? Int == 1 && values[1] as? String == "x" && values[2] == nil)
        #expect(values[3] as? GoSide.Circle == .init(radius: 1) && values[4] as? GoSide.Circle == .init(radius: 2))
        #expect(values[5] as? [String] == ["y"] && values[6] as? Double == 2.5)
    }

    /// Other fields, another order, the types of a newer or older side.
    struct Other: Codable, Equatable {
        enum CodingKeys: String, CodingKey { case id = "ID", text, names, extra, flag, nested, color }
        enum Color: Int, Codable { case red, green }
        struct Nested: Codable, Equatable { var a: [Int], b: String?, c: Double }

        var id: Int32
        var text: String
        var names: [Int: [String]]
        var extra: [String]
        var flag: Bool?
        var nested: Nested
        var color: Color
    }

    @Test func `fields are found by name, in any order`() throws {
        let other = try #require(try GobSamples.go()["everything"]?.decode(Other.self))
        #expect(
            other
                == Other(
                    id: 42, text: "héé 🐦", names: [7: ["x", ""]], extra: [], flag: true,
                    nested: .init(a: [], b: nil, c: 0), color: .red))
    }

    private struct Wrong<Value: Codable>: Codable { var text: Value }
    private struct Small: Codable { var number: Int8 }
    private struct Deep: Codable { var names: [Int: [Int]] }

    private static func problem<Value: Decodable>(_ type: Value.Type) throws -> Problem? {
        let value = try #require(try GobSamples.go()["everything"])
        return #expect(throws: Problem.self) { try NetRPCGobPayload(value: value).decode(type) }
    }

    @Test func `an error names the field`() throws {
        #expect(try Self.problem(Wrong<Int>.self)?.detail == "\"text\" must be a whole number.")
        #expect(try Self.problem(Wrong<[Int]>.self)?.extensions["field"] == "text")
        #expect(try Self.problem(Wrong<GoSide.Factors>.self)?.detail == "\"text\" must be an object.")
        #expect(try Self.problem(Small.self)?.detail == "\"number\" is not valid: the number is out of range.")
        #expect(try Self.problem(Deep.self)?.extensions["field"] == "names.7[0]")
    }
}
