import Foundation
import NIOCore
import Testing

@testable import ApusRPC

/// `Patch` and `@Nullable` in each coding, and nulls in the OpenAPI document.
@Suite struct NullTests {
    private enum Mood: String, Codable { case happy, sad }
    private struct Place: Codable, Equatable { var city: String }

    private struct Changes: Codable, Equatable {
        var name: Patch<String> = .absent
        var bio: Patch<String?> = .absent
        var age: Patch<Int?> = .absent
        var tags: Patch<[String]> = .absent
        var marks: Patch<[Int]?> = .absent
        var home: Patch<Place?> = .absent
        var mood: Patch<Mood> = .absent
        var born: Patch<Date?> = .absent
    }

    private struct Profile: Codable, Equatable {
        @Nullable var bio: String?
        @Nullable var home: Place?
        @Nullable var tags: [String]?
        @Nullable var id: UUID?
        var note: String?
    }

    private static let nulls = Changes(
        bio: .set(nil), age: .set(nil), marks: .set(nil), home: .set(nil), born: .set(nil))
    private static let zeros = Changes(
        name: .set(""), bio: .set(""), age: .set(0), tags: .set([]), marks: .set([]), home: .set(Place(city: "")),
        mood: .set(.happy), born: .set(Date(timeIntervalSince1970: 0)))
    private static let values = Changes(
        name: .set("Ada"), bio: .set("null"), age: .set(36), tags: .set(["a", ""]), marks: .set([1, 0]),
        home: .set(Place(city: "Oslo")), mood: .set(.sad), born: .set(Date(timeIntervalSince1970: 1.5)))
    private static let profiles = [
        Profile(), Profile(bio: "", home: Place(city: ""), tags: [], id: UUID()),
        Profile(bio: "b", tags: ["a"], note: "n"),
    ]

    private func expectRoundTrips<Value: Codable & Equatable>(_ value: Value) throws {
        let json = try JSONCoding.encode(value)
        #expect(try JSONCoding.encodeQuickly(value) == json)
        #expect(try JSONCoding.decode(Value.self, from: json, strictly: true) == value)
        #expect(try JSONCoding.decode(Value.self, fromStored: JSONCoding.encode(forStorage: value)) == value)
        #expect(try ProtobufCodingTests.decode(Value.self, ProtobufCodingTests.encode(value)) == value)
        for byName in [false, true] {
            #expect(try FrameValue(bytes: FrameValue.encode(value, byName: byName)).decode(Value.self) == value)
        }
    }

    @Test func `absent, null, zero and other values stay apart in JSON, protobuf and frames`() throws {
        for changes in [Changes(), Self.nulls, Self.zeros, Self.values] { try expectRoundTrips(changes) }
        for profile in Self.profiles { try expectRoundTrips(profile) }
    }

    @Test func `JSON leaves out an absent patch, and has null for a nullable property`() throws {
        #expect(try JSONCoding.encode(Changes(bio: .set(nil))) == Array(#"{"bio":null}"#.utf8))
        #expect(try JSONCoding.encode(Profile()) == Array(#"{"bio":null,"home":null,"id":null,"tags":null}"#.utf8))
        #expect(try JSONCoding.decode(Profile.self, from: "{}".utf8) == Profile())
        #expect(throws: EncodingError.self) { try JSONCoding.encodeQuickly([Patch<Int>.absent]) }
    }

    @Test(arguments: ["name", "tags", "mood"]) func `a patch of a type without nil rejects null`(name: String) {
        let problem = #expect(throws: Problem.self) {
            try JSONCoding.decode(Changes.self, from: "{\"\(name)\":null}".utf8)
        }
        #expect(problem?.status == 422)
        #expect(problem?.extensions["field"] == .string(name))
    }

    @Test func `in protobuf a patch is a wrapper message, which is empty for null`() throws {
        #expect(try ProtobufCodingTests.encode(Changes(bio: .set(nil))) == [0x12, 0])
        #expect(try ProtobufCodingTests.encode(Changes(bio: .set(""))) == [0x12, 2, 0x0A, 0])
        #expect(try ProtobufCodingTests.decode(Changes.self, [0x22, 0]) == Changes(tags: .set([])))
        let problem = #expect(throws: Problem.self) { try ProtobufCodingTests.decode(Changes.self, [0x0A, 0]) }
        #expect(problem?.extensions["field"] == "name")
    }

    @Test func `frames do not read an optional as a patch`() {
        struct Optionals: Codable { var bio: String? }
        struct Patches: Codable { var bio: Patch<String?> }
        #expect(SchemaFingerprint.of(Optionals.self, Int.self) != SchemaFingerprint.of(Patches.self, Int.self))
    }

    @Test func `gob carries all but a patch that is null, and fails for that`() throws {
        for changes in [Changes(), Self.zeros, Self.values] { #expect(try GobSamples.roundTrip(changes) == changes) }
        for profile in Self.profiles { #expect(try GobSamples.roundTrip(profile) == profile) }
        #expect(throws: EncodingError.self) { try GobSamples.roundTrip(Self.nulls) }
    }

    @Test func `a query has a null patch as a name without an equals sign`() throws {
        let method = RPCMethod<Changes, NoContent>("People.Change", rest: "DELETE /people")
        let input = RESTInput(Changes.self, route: method.signature.route)
        for changes in [Changes(), Self.nulls, Self.zeros, Self.values] {
            let query = try RESTCall.request(method.signature, changes).path.dropFirst("/people?".count)
            if changes == Self.nulls { #expect(query == "age&bio&born&home&marks") }
            #expect(
                try input.payload(path: [], query: String(query), headers: [], body: ByteBuffer()).decode(Changes.self)
                    == changes)
        }
    }

    @Test func `a cleared input of a form sets its patch`() throws {
        let form = try FormJSON([("name", ""), ("bio", ""), ("age", "3")], as: Changes.self)
        let changes = try JSONCoding.decode(Changes.self, from: form.json.bytes)
        #expect(changes == Changes(name: .set(""), bio: .set(nil), age: .set(3)))
    }

    @Test func `OpenAPI allows null where a request may have it or a response has it`() throws {
        struct Lists: Codable { var names: [String?], places: [String: Place?], any: [JSONValue?], limit: Int? }
        let service = RPCService("People") { service in
            service.on(RPCMethod<Changes, Profile>("People.Change")) { _ in Profile() }
            service.on(RPCMethod<Lists, JSONValue?>("People.List")) { _ in nil }
        }
        let document = try JSONCoding.decode(JSONValue.self, from: OpenAPIDocument.encode("people", [service]))
        func value(_ path: String...) -> JSONValue? {
            path.reduce(document) { value, name in if case .object(let members)? = value { members[name] } else { nil }
            }
        }
        func property(_ type: String, _ name: String) -> JSONValue? {
            value("components", "schemas", type, "properties", name)
        }
        let text: JSONValue = ["type": "string"]
        let textOrNull: JSONValue = ["type": ["string", "null"]]
        let placeOrNull: JSONValue = ["oneOf": [["$ref": "#/components/schemas/Place"], ["enum": .array([.null])]]]

        #expect(value("components", "schemas", "Changes", "required") == nil)
        #expect(property("Changes", "name") == text)
        #expect(property("Changes", "bio") == textOrNull)
        #expect(property("Changes", "home") == placeOrNull)
        #expect(value("components", "schemas", "Profile", "required") == ["bio", "home", "tags", "id"])
        #expect(property("Profile", "bio") == textOrNull)
        #expect(property("Profile", "note") == text)
        #expect(property("Lists", "names") == ["type": "array", "items": textOrNull])
        #expect(property("Lists", "places") == ["type": "object", "additionalProperties": placeOrNull])
        #expect(property("Lists", "any") == ["type": "array", "items": [:]])
        #expect(property("Lists", "limit") == ["type": ["integer", "null"], "format": "int64"])
        #expect(
            value("paths", "/People/List", "post", "responses", "200", "content", "application/json", "schema") == [:])
    }
}
