import ApusPrimitives
import NIOCore
import TestSupport
import Testing

@testable import ApusRPC

/// Malformed and hostile gob streams.
@Suite struct GobBadInputTests {
    private static func message(_ content: [UInt8]) -> [UInt8] {
        var message: [UInt8] = []
        message.gob(counted: content)
        return message
    }

    /// `type` is a slice of `element`.
    private static func slice(_ type: Int, of element: Int) -> [UInt8] {
        var content: [UInt8] = []
        content.gob(int: Int64(-type))
        content += [2, 1, 2]
        content.gob(int: Int64(type))
        content += [0, 1]
        content.gob(int: Int64(element))
        return message(content + [0, 0])
    }

    private static func value(_ type: Int, _ content: [UInt8]) -> [UInt8] {
        var message: [UInt8] = []
        message.gob(int: Int64(type))
        return Self.message(message + content)
    }

    private static func decode<Value: Decodable>(_ type: Value.Type = Value.self, _ bytes: [UInt8]) throws -> Value? {
        try GobSamples.values(bytes).first?.decode(type)
    }

    private static func reason(_ bytes: [UInt8], _ body: ([UInt8]) throws -> Void = { _ = try decode([Int].self, $0) })
        -> String
    {
        do {
            try body(bytes)
            return "none"
        } catch {
            return "\(error)"
        }
    }

    @Test func `a false length is an error`() {
        func string(_ bytes: [UInt8]) throws { _ = try Self.decode(String.self, bytes) }
        func int(_ bytes: [UInt8]) throws { _ = try Self.decode(Int.self, bytes) }
        let list = Self.slice(70, of: GobTypes.int)
        #expect(
            Self.reason(list + Self.value(70, [0, 0xF8] + [UInt8](repeating: 0xFF, count: 8))).contains(
                "elements where 0 bytes"))
        #expect(Self.reason(Self.value(GobTypes.string, [0, 0xFC, 0x7F, 0, 0, 0]), string).contains("a length of"))
        #expect(Self.reason(Self.value(GobTypes.int, [0, 0xF0]), int) == "a number of 16 bytes")
        #expect(Self.reason([0xF8] + [UInt8](repeating: 0xFF, count: 8)).contains("the limit is"))
        #expect(Self.reason([0x80]).contains("a length of 128 bytes"))
        #expect(Self.reason(Self.value(GobTypes.int, [0, 2, 2]), int) == "1 bytes after the value")
    }

    @Test func `a type must be defined, once`() {
        #expect(Self.reason(Self.value(70, [0])) == "type 70 is not defined")
        let undefined = Self.slice(70, of: 71) + Self.value(70, [0, 1, 0])
        #expect(Self.reason(undefined) { _ = try Self.decode([[Int]].self, $0) } == "type 71 is not defined")
        #expect(Self.reason(Self.slice(70, of: 2) + Self.slice(70, of: 2)) == "type 70 is defined twice")
        #expect(Self.reason(Self.slice(5, of: 2)) == "type 5 cannot be defined")
        #expect(Self.reason(Self.value(-3, [0])) != "none" && Self.reason(Self.value(.min / 4, [0])) != "none")
    }

    @Test func `types are bounded`() {
        let types = (0...GobTypes.maxCount).flatMap { Self.slice(70 + $0, of: 2) }
        #expect(Self.reason(types).hasPrefix("more than \(GobTypes.maxCount) types"))
    }

    /// Deeply nested lists in a field that is not decoded.
    @Test func `skipped values have a depth limit`() throws {
        struct Nothing: Codable {}
        let deep = Self.slice(70, of: 70) + Self.value(70, [0] + [UInt8](repeating: 1, count: 100_000) + [0])
        #expect(Self.reason(deep) { _ = try Self.decode(Nothing.self, $0) } == "\(GobMalformed.tooDeep)")
    }

    @Test func `decoded values have a depth limit`() throws {
        func chain(_ length: Int) -> GoSide.Node {
            (1..<length).reduce(GoSide.Node(1)) { node, _ in GoSide.Node(1, node) }
        }
        #expect(try GobSamples.roundTrip(chain(GobScanner.maxDepth)) == chain(GobScanner.maxDepth))
        #expect(throws: EncodingError.self) { try GobSamples.stream(chain(GobScanner.maxDepth + 1)) }
        var stream = try GobSamples.stream(chain(2))
        stream.removeLast(8)
        let id = try #require(try GobSamples.values(GobSamples.stream(chain(1))).first).id
        let nested = [UInt8](repeating: 2, count: 5000) + [UInt8](repeating: 0, count: 5001)
        #expect(Self.reason(stream + Self.value(id, nested)) { _ = try Self.decode(GoSide.Node.self, $0) } != "none")
    }

    /// A structure of zeros is one byte.
    @Test func `memory is bounded by the length of the value`() throws {
        let count = 1 << 19
        let one = try GobSamples.stream([GoSide.Everything()])
        let id = try #require(try GobSamples.values(one).first).id
        var list: [UInt8] = [0]
        list.gob(uint: UInt64(count))
        let definitions = try #require(GobPlan.with(id: id)).definitions
        let stream = definitions + Self.value(id, list + [UInt8](repeating: 0, count: count))
        #expect(
            Self.reason(stream) { _ = try Self.decode([GoSide.Everything].self, $0) }
                == "elements that take too much memory")
    }

    /// Any result is acceptable except a trap.
    @Test(arguments: Search.seeds(4, of: 0...1000))
    func `damaged streams end in an error or in values`(seed: UInt64) throws {
        GoInterface.register(GoSide.Circle.self, as: "main.Circle")
        var random = SeededRandom(seed: seed)
        let lines = GobVectors.lines.map(\.bytes)
        for _ in 0..<1000 {
            var bytes = lines[0] + lines.randomElement(using: &random)! + lines.randomElement(using: &random)!
            for _ in 0..<Int.random(in: 1...4, using: &random) { Self.damage(&bytes, &random) }
            guard let values = try? GobSamples.values(bytes) else { continue }
            for value in values {
                _ = try? value.decode(GoSide.Everything.self)
                _ = try? value.decode(GoSide.Node.self)
                _ = try? value.decode([GoInterface].self)
                _ = try? value.decode([String: Int].self)
                _ = try? value.decode(String.self)
            }
        }
    }

    private static func damage(_ bytes: inout [UInt8], _ random: inout SeededRandom) {
        let place = Int.random(in: 0..<bytes.count - 1, using: &random)
        switch Int.random(in: 0..<5, using: &random) {
        case 0: bytes[place] = UInt8.random(in: 0...255, using: &random)
        case 1: bytes[place] ^= 1 << UInt8.random(in: 0..<8, using: &random)
        case 2 where bytes.count > 100: bytes.remove(at: place)
        case 3: bytes.insert(UInt8.random(in: 0...255, using: &random), at: place)
        default:
            let piece = bytes[place..<min(place + 20, bytes.count)]
            bytes.insert(contentsOf: piece, at: Int.random(in: 0..<bytes.count, using: &random))
        }
    }
}
