import Foundation
import SwiftProtobuf
import TestSupport
import Testing

@testable import ApusRPC

/// Random and damaged messages, read by our decoder and by generated code.
@Suite struct ProtobufSearchTests {
    private struct Random: RandomNumberGenerator {
        var state: UInt64

        mutating func next() -> UInt64 {
            state &+= 0x9E37_79B9_7F4A_7C15
            var word = (state ^ state >> 30) &* 0xBF58_476D_1CE4_E5B9
            word = (word ^ word >> 27) &* 0x94D0_49BB_1331_11EB
            return word ^ word >> 31
        }
    }

    private static func sample(_ random: inout Random) -> ProtobufSample {
        func number() -> Int32 { Int32(truncatingIfNeeded: random.next() >> (random.next() % 64)) }
        func text() -> String {
            String((0..<random.next() % 6).map { _ in "aé🐚\u{0}/".randomElement(using: &random)! })
        }
        return ProtobufSample(
            name: text(),
            fields: (0..<random.next() % 4).map { _ in
                .init(
                    kind: number(), cardinality: number(), number: number(), name: text(), typeURL: text(),
                    oneofIndex: number(), packed: .random(using: &random),
                    options: [.init(name: text(), value: .init(typeURL: text(), value: Data([1])))], jsonName: text(),
                    defaultValue: text())
            },
            oneofs: (0..<random.next() % 4).map { _ in text() },
            sourceContext: .random(using: &random) ? .init(fileName: text()) : nil, syntax: number(), edition: text())
    }

    private static func damage(_ bytes: inout [UInt8], _ random: inout Random) {
        for _ in 0...random.next() % 3 {
            let place = Int(random.next() % UInt64(bytes.count + 1))
            switch random.next() % 4 {
            case 0: bytes.insert(UInt8(truncatingIfNeeded: random.next()), at: place)
            case 1 where place < bytes.count: bytes.remove(at: place)
            case 2 where place < bytes.count: bytes[place] ^= 1 << (random.next() % 8)
            default: bytes.insert(contentsOf: bytes[place...].prefix(Int(random.next() % 16)), at: place)
            }
        }
    }

    /// Generated code must read the same value from whatever ours accepts. Ours also rejects a wrong wire type.
    private static func compare(_ bytes: [UInt8]) throws {
        var options = BinaryDecodingOptions()
        options.discardUnknownFields = true
        let generated = try? Google_Protobuf_Type(serializedBytes: bytes, options: options)
        do {
            let ours = try ProtobufCodingTests.encode(ProtobufCodingTests.decode(ProtobufSample.self, bytes))
            let message = try #require(generated, "\(bytes)")
            let expected: [UInt8] = try message.serializedBytes()
            #expect(ours == expected, "\(bytes)")
        } catch let problem as Problem {
            #expect(generated == nil || problem.detail?.contains("not written as") == true, "\(problem): \(bytes)")
        }
    }

    @Test func `damaged messages are read as generated ones are`() throws {
        for seed in Search.seeds(5, of: 1...1000) {
            var random = Random(state: seed)
            for _ in 0..<1000 {
                let sample = Self.sample(&random)
                var bytes = try ProtobufCodingTests.encode(sample)
                #expect(try ProtobufCodingTests.decode(ProtobufSample.self, bytes) == sample)
                Self.damage(&bytes, &random)
                try Self.compare(bytes)
            }
        }
    }
}
