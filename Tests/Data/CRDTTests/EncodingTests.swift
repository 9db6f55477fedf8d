import ApusCRDT
import ApusPrimitives
import TestSupport
import Testing

struct EncodingTests {
    private typealias Lists = ORMap<String, ORSequence<String>>

    private let bytes: [UInt8] = {
        var lists = Lists()
        for raw in [1, 2, 1] as [UInt64] {
            lists.update("list \(raw)") { $0.insert(contentsOf: ["ä", "b"], before: 0, at: ReplicaID(rawValue: raw)) }
        }
        return lists.encoded().array
    }()

    private func sealed(_ content: some Sequence<UInt8>) -> Bytes {
        var writer = ByteWriter()
        writer.write(raw: Array(content))
        writer.write(CRC32C.checksum(content))
        return Bytes(writer.bytes)
    }

    private func errorCode<Value: CRDT>(of bytes: Bytes, as _: Value.Type) -> CRDTDecodingError.Code? {
        #expect(throws: CRDTDecodingError.self) { try Value(decoding: bytes) }?.code
    }

    @Test func `format 1 stays as it is`() throws {
        var set = ORSet<String>()
        set.insert("a", at: ReplicaID(rawValue: 7))
        var writer = ByteWriter()
        writer.write(UInt8(1))
        writer.write(CRC32C.checksum("ORSet<text>".utf8))
        writer.write(raw: [1, 7, 0, 0, 0, 0, 0, 0, 0, 1, 0, 1] + [1, 0, 0, 1, 97])
        #expect(set.encoded() == sealed(writer.bytes))
    }

    @Test func `every truncation and every flipped bit is rejected`() {
        for index in bytes.indices {
            #expect(errorCode(of: Bytes(bytes.prefix(index)), as: Lists.self) == .damaged)
            var flipped = bytes
            flipped[index] ^= 1 << (index % 8)
            #expect(errorCode(of: Bytes(flipped), as: Lists.self) == .damaged)
        }
    }

    @Test func `another version and another type are named`() {
        #expect(errorCode(of: sealed([2] + bytes.dropFirst().dropLast(4)), as: Lists.self) == .unknownVersion)
        #expect(errorCode(of: Bytes(bytes), as: ORMap<String, ORSet<String>>.self) == .otherType)
        #expect(errorCode(of: PNCounter().encoded(), as: ORCounter.self) == .otherType)
    }

    @Test func `nonsense under a right checksum is rejected, or is a value that works`() throws {
        var (random, rejected) = (SeededRandom(seed: Search.seed(1)), 0)
        for _ in 0..<Search.count(2_000, of: 1_000_000) {
            var content = Array(bytes.dropLast(4))
            let index = Int.random(in: 5..<content.count, using: &random)
            let noise: [[UInt8]] = [
                [], [.random(in: 0...255, using: &random)], [UInt8](repeating: 255, count: 9) + [1],
            ]
            content.replaceSubrange(index...index, with: noise.randomElement(using: &random) ?? [])
            guard var lists = try? Lists(decoding: sealed(content)) else {
                rejected += 1
                continue
            }
            lists.update("list 1") { $0.insert(contentsOf: ["c"], before: $0.count / 2, at: ReplicaID(rawValue: 1)) }
            #expect(try Lists(decoding: lists.encoded()) == lists)
        }
        #expect(rejected > 500)
    }
}
