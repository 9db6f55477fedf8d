import ApusPrimitives
import Foundation
import NIOCore

@testable import ApusRPC

/// Streams for tests.
enum GobSamples {
    /// All values of a stream, in order.
    static func values(_ bytes: [UInt8], maxBytes: Int = 1 << 20) throws -> [GobValue] {
        var input = GobInput(maxBytes: maxBytes)
        input.append(ByteBuffer(bytes: bytes))
        var values: [GobValue] = []
        while let value = try input.next() { values.append(value) }
        return values
    }

    /// Returns the stream of that name that Go wrote.
    static func go() throws -> [String: GobValue] {
        let values = try values(GobVectors.lines.flatMap(\.bytes))
        return Dictionary(uniqueKeysWithValues: zip(GobVectors.lines.map(\.name), values))
    }

    /// A stream with one value.
    static func stream(_ value: some Encodable) throws -> [UInt8] {
        var (output, bytes) = (GobOutput(), ByteBuffer())
        output.append(ByteBuffer(bytes: try GobWriter.encode(value)), to: &bytes)
        return Array(bytes.readableBytesView)
    }

    static func roundTrip<Value: Codable>(_ value: Value) throws -> Value {
        let values = try values(stream(value))
        guard values.count == 1 else { throw GobMalformed("\(values.count) values instead of one") }
        return try values[0].decode()
    }

    static func random(_ random: inout SeededRandom) -> GoSide.Everything {
        func text() -> String {
            String((0..<Int.random(in: 0...20, using: &random)).map { _ in "aé🐦 ".randomElement(using: &random)! })
        }
        func integer() -> Int { Int(truncatingIfNeeded: random.next() >> UInt64.random(in: 0...63, using: &random)) }
        func count() -> Int { Bool.random(using: &random) ? 0 : Int.random(in: 0...200, using: &random) }
        func node() -> GoSide.Node {
            (0..<count() / 4).reduce(GoSide.Node(integer())) { node, _ in GoSide.Node(integer(), node) }
        }
        return GoSide.Everything(
            flag: Bool.random(using: &random), small: Int8.random(in: .min ... .max, using: &random), number: integer(),
            positive: UInt64(truncatingIfNeeded: integer()),
            ratio: [0, -0.0, .infinity, .leastNonzeroMagnitude, 0.1].randomElement(using: &random)!,
            single: [0, 3.25, -.infinity, .greatestFiniteMagnitude].randomElement(using: &random)!, text: text(),
            bytes: Data((0..<count()).map { _ in UInt8.random(in: 0...255, using: &random) }),
            numbers: (0..<count()).map { _ in integer() },
            counts: Dictionary((0..<count()).map { _ in (text(), integer()) }) { $1 },
            names: Dictionary((0..<count() / 10).map { _ in (integer(), [text()]) }) { $1 }, node: node(),
            pointer: Bool.random(using: &random) ? nil : node(),
            time: Date(timeIntervalSince1970: Double(integer() % 4_000_000_000)), id: integer())
    }
}
