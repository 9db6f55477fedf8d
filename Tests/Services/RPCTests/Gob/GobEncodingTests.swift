import ApusPrimitives
import Foundation
import NIOCore
import TestSupport
import Testing

@testable import ApusRPC

@Suite struct GobEncodingTests {
    /// The last message of a stream, without the number of its type.
    private static func content(_ bytes: [UInt8]) throws -> [UInt8] {
        Array(try #require(try GobSamples.values(bytes).last).bytes.readableBytesView)
    }

    @Test func `values are encoded as Go encodes them`() throws {
        let go = try GobSamples.go().mapValues { Array($0.bytes.readableBytesView) }
        #expect(try Self.content(GobSamples.stream(GoSide.Everything.full)) == go["everything"])
        #expect(try Self.content(GobSamples.stream([Int.min])) == [0, 1, 0xF8] + [UInt8](repeating: 0xFF, count: 8))
        #expect(try Self.content(GobSamples.stream(GoSide.Factors(a: 6, b: 7))) == go["factors"])
        for (name, value) in [("int", 7), ("zero", 0), ("-1", -1), ("min", .min), ("max", .max), ("-129", -129)] {
            #expect(try Self.content(GobSamples.stream(value)) == go[name])
        }
        #expect(try Self.content(GobSamples.stream(UInt64.max)) == go["umax"])
        #expect(try Self.content(GobSamples.stream(17.0)) == go["17.0"])
        #expect(try Self.content(GobSamples.stream(["a", "", "b"])) == go["texts"])
        #expect(try Self.content(GobSamples.stream(["x": true])) == go["map"])
        #expect(try Self.content(GobSamples.stream(Date(timeIntervalSince1970: 0))) == go["time"])
    }

    /// The example of gob's documentation, whose first number is 65.
    @Test func `a type is defined as Go defines it`() throws {
        struct Point: Codable { var x: Int, y: Int }
        var id = 65
        let plan = try GobPlan(TypeSchema.of(Point.self), nextID: &id)
        #expect(
            plan.definitions
                == GobVectors.bytes("1fff8103010105506f696e7401ff8200010201015801040001015901040000" + "00"))
        #expect(try GobWriter.encode(Point(x: 22, y: 33), plan) == GobVectors.bytes("ff82012c014200"))
    }

    @Test func `a type is defined once for each stream`() throws {
        var (output, bytes) = (GobOutput(), ByteBuffer())
        let value = ByteBuffer(bytes: try GobWriter.encode(GoSide.Factors(a: 1, b: 2)))
        output.append(value, to: &bytes)
        let first = bytes.readableBytes
        output.append(value, to: &bytes)
        #expect(bytes.readableBytes - first == value.readableBytes + 1)
        #expect(try GobSamples.values(Array(bytes.readableBytesView)).count == 2)
    }

    private struct Optionals: Codable, Equatable { var number: Int?, text: String?, list: [Int]?, flag: Bool? }

    @Test func `an optional zero does not become nil`() throws {
        for value in [Optionals(number: 0, text: "", list: [], flag: false), Optionals()] {
            #expect(try GobSamples.roundTrip(value) == value)
        }
    }

    @Test func `interfaces hold values of registered types`() throws {
        GoInterface.register(GoSide.Circle.self, as: "main.Circle")
        let values = try GobSamples.roundTrip([
            GoInterface(GoSide.Circle(radius: 2)), GoInterface(nil), GoInterface("x"), GoInterface([1, 2]),
        ])
        #expect(values[0].value as? GoSide.Circle == .init(radius: 2) && values[1].value == nil)
        #expect(values[2].value as? String == "x" && values[3].value as? [Int] == [1, 2])
        #expect(throws: EncodingError.self) { try GobWriter.encode(GoInterface(GoSide.Factors(a: 1, b: 2))) }
    }

    @Test func `an interface that is the whole value comes with the definition of its type`() throws {
        GoInterface.register(GoSide.Circle.self, as: "main.Circle")
        let value = try GobSamples.roundTrip(GoInterface(GoSide.Circle(radius: 2)))
        #expect(value.value as? GoSide.Circle == .init(radius: 2))
    }

    /// Encodes its fields in another order than it decodes them.
    private struct Reversed: Codable, Equatable {
        var a: Int, b: String, c: [Int]

        func encode(to encoder: any Encoder) throws {
            var container = encoder.container(keyedBy: CodingKeys.self)
            try container.encode(c, forKey: .c)
            try container.encode("twice", forKey: .b)
            try container.encode(a, forKey: .a)
            try container.encode(b, forKey: .b)
        }
    }

    @Test func `fields are in the order of the type`() throws {
        let value = Reversed(a: 1, b: "b", c: [3])
        #expect(try GobSamples.roundTrip(value) == value)
        #expect(try Self.content(GobSamples.stream(value)) == [1, 2, 1, 1, 0x62, 1, 1, 6, 0])
    }

    private struct Unlike: Codable {
        var a: Int

        func encode(to encoder: any Encoder) throws {
            var container = encoder.container(keyedBy: CodingKeys.self)
            try container.encode("text", forKey: .a)
        }
    }

    @Test func `a type that encodes another kind than it decodes is rejected`() {
        #expect(throws: EncodingError.self) { try GobWriter.encode(Unlike(a: 1)) }
    }

    @Test(arguments: Search.seeds(1, of: 1...500))
    func `values survive a round trip`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        for _ in 0..<200 {
            let value = GobSamples.random(&random)
            #expect(try GobSamples.roundTrip(value) == value)
        }
    }
}
