import Foundation
import Testing

@testable import ApusRPC

/// Types of Swift that Go has no counterpart for, or that encode themselves in a way of their own.
@Suite struct GobKindsTests {
    private enum Color: String, Codable { case red, green }
    private enum Level: Int, Codable { case low = 3, high }
    private struct Celsius: RawRepresentable, Codable, Equatable { var rawValue: Double }

    private struct Wrapped: Codable, Equatable {
        var factors: GoSide.Factors

        init(_ factors: GoSide.Factors) { self.factors = factors }
        init(from decoder: any Decoder) throws {
            factors = try decoder.singleValueContainer().decode(GoSide.Factors.self)
        }
        func encode(to encoder: any Encoder) throws {
            var container = encoder.singleValueContainer()
            try container.encode(factors)
        }
    }

    private struct Kinds: Codable, Equatable {
        var color = Color.green
        var level: Level? = .high
        var heat = Celsius(rawValue: 21.5)
        var url = URL(string: "https://example.org/a?b=c")!
        var key = UUID(uuid: (1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16))
        var price = Decimal(string: "12.30")!
        var set: Set<Int> = [3, 1, 2]
        var dates = [Date(timeIntervalSince1970: -1.25)]
        var matrix = [[1, 2], [], [3]]
        var blobs = [Data([1]), Data()]
        var colors: [String: [Color]] = ["a": [.red, .green], "": []]
        var wrapped = Wrapped(.init(a: 0, b: 5))
        var wraps: [Wrapped]? = [Wrapped(.init(a: 1, b: 0))]
        var maybe: [Int?] = [1, 2]
        var tree: [String: [String: GoSide.Factors]] = ["x": ["y": .init(a: 1, b: 2)]]
    }

    @Test func `all kinds survive a round trip`() throws {
        #expect(try GobSamples.roundTrip(Kinds()) == Kinds())
        #expect(try GobSamples.roundTrip([Kinds(), Kinds()]) == [Kinds(), Kinds()])
        #expect(try GobSamples.roundTrip(Wrapped(.init(a: 1, b: 2))) == Wrapped(.init(a: 1, b: 2)))
        #expect(try GobSamples.roundTrip(Color.red) == .red && GobSamples.roundTrip(Level.low) == .low)
        #expect(try GobSamples.roundTrip([UInt8]([1, 2])) == [1, 2] && GobSamples.roundTrip(Double.pi) == .pi)
    }

    private class Animal: Codable {
        var name: String
        init(name: String) { self.name = name }
    }

    private final class Dog: Animal {
        private enum CodingKeys: String, CodingKey { case age }
        var age: Int

        init(name: String, age: Int) {
            self.age = age
            super.init(name: name)
        }
        required init(from decoder: any Decoder) throws {
            let container = try decoder.container(keyedBy: CodingKeys.self)
            age = try container.decode(Int.self, forKey: .age)
            try super.init(from: container.superDecoder())
        }
        override func encode(to encoder: any Encoder) throws {
            var container = encoder.container(keyedBy: CodingKeys.self)
            try container.encode(age, forKey: .age)
            try super.encode(to: container.superEncoder())
        }
    }

    @Test func `the fields of a superclass are there too`() throws {
        let dog = try GobSamples.roundTrip(Dog(name: "Rex", age: 4))
        #expect(dog.name == "Rex" && dog.age == 4)
    }

    private struct Colored: Codable { var color: Color }

    @Test func `a field without a zero value is required`() throws {
        struct Empty: Codable {}
        let value = try #require(try GobSamples.values(GobSamples.stream(Empty())).first)
        let problem = #expect(throws: Problem.self) { try NetRPCGobPayload(value: value).decode(Colored.self) }
        #expect(problem?.extensions["field"] == "color")
    }

    @Test func `nil can only be a field`() {
        #expect(throws: EncodingError.self) { try GobWriter.encode([1, nil]) }
        #expect(throws: EncodingError.self) { try GobWriter.encode(Int?.none) }
    }
}
