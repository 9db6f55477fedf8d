import ApusJSON
import ApusPrimitives
import Foundation
import TestSupport
import Testing

/// The reader accepts what `JSONDecoder` accepts, with the same values, and its errors name their fields.
@Suite struct JSONReaderTests {
    private struct Box<Value: Decodable & Equatable>: Decodable, Equatable {
        let value: Value
    }

    /// Uses every kind of container, and keeps the paths that it sees.
    private struct Manual: Decodable, Equatable {
        enum Key: String, CodingKey { case inner, list, number, absent }

        var numbers: [Int] = []
        var paths: [[String]] = []

        init(from decoder: any Decoder) throws {
            let members = try decoder.container(keyedBy: Key.self)
            let inner = try members.nestedContainer(keyedBy: Key.self, forKey: .inner)
            numbers.append(try inner.decode(Int.self, forKey: .number))
            var list = try members.nestedUnkeyedContainer(forKey: .list)
            numbers.append(list.count ?? -1)
            let element = try list.superDecoder()
            numbers.append(try Int(from: element))
            var nested = try list.nestedUnkeyedContainer()
            numbers.append(try nested.decode(Int.self))
            numbers.append(try list.nestedContainer(keyedBy: Key.self).decode(Int.self, forKey: .number))
            numbers.append(try Int(from: members.superDecoder()))
            numbers.append(try Int?(from: members.superDecoder(forKey: .absent)) ?? -1)
            paths = [decoder.codingPath, inner.codingPath, element.codingPath, nested.codingPath].map { path in
                path.map { $0.intValue?.description ?? $0.stringValue }
            }
        }
    }

    /// Tries one type after another, depending on the kind of error.
    private enum Either: Decodable, Equatable {
        case number(Int)
        case text(String)
        case nothing

        init(from decoder: any Decoder) throws {
            do {
                self = .number(try Int(from: decoder))
            } catch DecodingError.typeMismatch {
                self = .text(try String(from: decoder))
            } catch DecodingError.valueNotFound {
                self = .nothing
            }
        }
    }

    /// Looks up a hundred members by name, from the last to the first.
    private struct Wide: Decodable {
        var sum = 0

        init(from decoder: any Decoder) throws {
            let members = try decoder.container(keyedBy: PathKey.self)
            for index in (0..<100).reversed() { sum += try members.decode(Int.self, forKey: PathKey("a\(index)")) }
        }
    }

    private static let manual = #"{"inner":{"number":1},"list":[2,[3],{"number":4}],"super":5}"#

    private func decode<Value: Decodable>(_ type: Value.Type, _ text: String) throws -> Value {
        try JSONCoding.decode(type, from: text.utf8, strictly: true)
    }

    private func problem<Value: Decodable>(_ type: Value.Type, _ text: String) -> Problem? {
        #expect(throws: Problem.self) { _ = try decode(type, text) }
    }

    /// Compares the value alone, in an array and in an object, since each has its own container.
    private func compare<Value: Decodable & Equatable>(_ type: Value.Type, _ text: String) {
        func check<Outer: Decodable & Equatable>(_ outer: Outer.Type, _ text: String) {
            let expected = try? JSONDecoder().decode(outer, from: Data(text.utf8))
            let found = try? decode(outer, text)
            #expect(found == expected, "\(outer) from \(text)")
        }
        check(type, text)
        check([Value].self, "[\(text)]")
        check(Box<Value>.self, #"{"value":\#(text)}"#)
    }

    @Test(arguments: [
        "0", "-0", "-0.0", "2.0", "1e2", "1E+2", "100e-2", "1.5", "-1", "127", "128", "1e-60", "1e39", "1e999",
        "9007199254740993", "9007199254740993.0", "1e18", "9223372036854775807", "9223372036854775808",
        "-9223372036854775808", "18446744073709551615", "170141183460469231731687303715884105727",
        "0.12345678901234567890123456789012345678901234567890", "null", "true", #""x""#, "[]",
    ])
    func `a number is read as Foundation reads it`(text: String) {
        compare(Int.self, text)
        compare(Int8.self, text)
        compare(UInt64.self, text)
        compare(Int128.self, text)
        compare(UInt128.self, text)
        compare(Double.self, text)
        compare(Float.self, text)
        compare(Decimal.self, text)
        compare(JSONValue.self, text)
    }

    /// `JSONDecoder` mistakes this spelling for a number that is too small for its type.
    @Test func `zero may have an exponent`() throws {
        #expect(try decode([Double].self, "[0e5]") == [0])
        #expect(try decode([Float].self, "[0e5]") == [0])
        compare(Int.self, "0e5")
        compare(Decimal.self, "0e5")
        compare(JSONValue.self, "0e5")
    }

    @Test func `types that decode themselves get what Foundation gives them`() throws {
        struct Huge: Decodable, Equatable {
            let signed: Int128
            let unsigned: UInt128?
        }
        compare(Huge.self, #"{"signed":\#(Int128.min),"unsigned":\#(UInt128.max)}"#)
        #expect(try decode(Manual.self, Self.manual).numbers == [1, 3, 2, 3, 4, 5, -1])
        compare(Manual.self, Self.manual)
        compare([Either].self, #"[1,"a",null]"#)
        compare([Int: String].self, #"{"1":"a","-2":"b"}"#)
        compare([String: Int?].self, #"{"a":1,"b":null}"#)
        compare([Everything.Colour: Int].self, #"["red",1]"#)
        compare(Everything.Shape.self, #"{"square":{"side":3}}"#)
        compare(ClosedRange<Int>.self, "[1,2]")
        compare(ClosedRange<Int>.self, "[1]")
        compare(URL.self, #""https://example.org/a%20b""#)
        compare(Data.self, #""AP\/+""#)
        compare(Data.self, #""!""#)
        compare(UUID.self, #""e621e1f8-c36c-495a-93fc-0c247a3e6e5f""#)
    }

    @Test func `a name matches in any spelling`() throws {
        struct Menu: Decodable {
            enum CodingKeys: String, CodingKey { case coffee = "caf\u{E9}" }

            let coffee: Int
        }
        for name in ["caf\u{E9}", "cafe\u{301}", #"\u0063af\u00e9"#] {
            #expect(try decode(Menu.self, #"{"\#(name)":1}"#).coffee == 1)
        }
    }

    @Test func `a decimal may be a string`() throws {
        for text in [#"{"a":"12.50"}"#, #"{"a":12.5}"#] {
            #expect(try decode([String: Decimal].self, text) == ["a": 12.5])
        }
        for text in [#"{"a":"12,50"}"#, #"{"a":""}"#, #"{"a":"1 "}"#] {
            #expect(problem([String: Decimal].self, text)?.detail == #""a" must be a number."#)
        }
    }

    @Test func `unknown members are rejected, with the names that are known`() throws {
        enum Payment: Codable { case card }
        let text = #"[{"size":1,"part_name":"a","colour":2}]"#
        let unknown = problem([Everything.Part].self, text)
        #expect(unknown?.detail == #"Unknown member "[0].colour"."#)
        #expect(unknown?.extensions["known"] == ["Count", "part_name"])
        #expect(try JSONCoding.decode([Everything.Part].self, from: text.utf8).count == 1)
        #expect(problem(Payment.self, #"{"card":{},"typo":1}"#)?.extensions["field"] == "typo")
    }

    @Test func `an object may have any number of members, in any order`() throws {
        let members = (0..<100).map { #""a\#($0)":1"# }.joined(separator: ",")
        #expect(try decode([String: Int].self, "{\(members)}").count == 100)
        #expect(try decode(Wide.self, "{\(members)}").sum == 100)
        #expect(problem(Wide.self, #"{\#(members),"b":1}"#)?.extensions["field"] == "b")
    }

    @Test(arguments: [
        (#""number":1"#, #""number":null"#, #""value.inner.number" must be a whole number, not null."#),
        (#""number":1"#, "", #""value.inner.number" is missing."#),
        ("[2,", #"["2","#, #""value.list[0]" must be a whole number."#),
        ("[3]", "3", #""value.list[1]" must be an array."#),
        (":4", ":4.5", #""value.list[2].number" must be a whole number."#),
        (":5", ":true", #""value.super" must be a whole number."#),
    ])
    func `an error names its field in every kind of container`(part: String, replacement: String, detail: String) {
        let text = #"{"value":\#(Self.manual.replacing(part, with: replacement))}"#
        #expect(problem(Box<Manual>.self, text)?.detail == detail)
    }

    @Test func `the errors of a type and of untyped JSON name their field`() {
        struct Picky: Decodable, Equatable {
            init(from decoder: any Decoder) throws { throw DecodingError.invalid("it is wrong.") }
        }
        #expect(problem(Box<[Picky]>.self, #"{"value":[1]}"#)?.extensions["field"] == "value[0]")
        #expect(problem(Box<Everything.Colour?>.self, #"{"value":"blue"}"#)?.extensions["field"] == "value")
        #expect(problem(Box<JSONValue>.self, #"{"value":{"a":[1e999]}}"#)?.extensions["field"] == "value.a[0]")
    }

    @Test(arguments: Search.seeds(4, of: 1...4_000))
    func `damaged values are read as Foundation reads them`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let texts = try (0..<8).map { _ in
            String(decoding: try JSONCoding.encode(Everything.random(using: &random)), as: UTF8.self)
        }
        for _ in 0..<250 {
            let bytes = JSONDamage.bytes(texts + [#"{"a":1.0,"b":[1e2,null,-0,"x"],"c":{}}"#], using: &random)
            guard (try? JSONScanner.check(bytes)) != nil else { continue }
            let text = String(decoding: bytes, as: UTF8.self)
            if let expected = try? JSONDecoder().decode(Common.self, from: Data(bytes)) {
                #expect(try JSONCoding.decode(Common.self, from: bytes) == expected, "\(text)")
            }
            if let expected = try? JSONDecoder().decode(JSONValue.self, from: Data(bytes)) {
                #expect(try decode(JSONValue.self, text) == expected, "\(text)")
            }
        }
    }

    /// `Everything` without its date, which `JSONDecoder` reads by other rules.
    private struct Common: Decodable, Equatable {
        var text: String
        var isSet: Bool?
        var number: Double
        var float: Float
        var integer: Int
        var small: Int8
        var unsigned: UInt64
        var byte: UInt8?
        var data: Data
        var price: Decimal
        var link: URL?
        var colour: Everything.Colour?
        var maybe: Int?
        var part: Everything.Part?
        var parts: [Everything.Part]
        var numbers: [Double?]
        var counts: [String: Int]
        var names: [Int: String]
        var shape: Everything.Shape?
        var any: JSONValue?
    }
}
