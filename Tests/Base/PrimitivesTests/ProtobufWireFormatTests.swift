import ApusPrimitives
import Testing

struct ProtobufWireFormatTests {
    /// Returns the number and the value or length of each field.
    private func fields(of bytes: [UInt8]) throws -> [String] {
        try bytes.withUnsafeBytes { raw in
            var scanner = ProtobufScanner(raw)
            var all: [String] = []
            while let field = try scanner.next() {
                all.append("\(field.number):\(field.wireType == 2 ? UInt64(field.length) : field.bits)")
            }
            return all
        }
    }

    @Test func `the examples of protobuf's encoding guide are written and read`() throws {
        let bytes = ProtobufBuilder.bytes { message in
            message.varint(1, 150)
            message.string(2, "testing")
            message.message(3) { $0.varint(1, 150) }
        }
        let text: [UInt8] = Array("testing".utf8)
        #expect(bytes == [0x08, 0x96, 0x01, 0x12, 0x07] + text + [0x1A, 0x03, 0x08, 0x96, 0x01])
        #expect(try fields(of: bytes) == ["1:150", "2:7", "3:3"])
    }

    @Test(arguments: [0, 124, 125, 126, 250, 16_380, 16_381, 3_000_000])
    func `a nested message has the same bytes as one whose length is known`(count: Int) {
        let content: [UInt8] = (0..<count).map { UInt8(truncatingIfNeeded: $0) }
        let inner = ProtobufBuilder.bytes { $0.bytes(1, content) }
        let nested = ProtobufBuilder.bytes { $0.message(19_000) { $0.bytes(1, content) } }
        #expect(nested == ProtobufBuilder.bytes { $0.bytes(19_000, inner) })
    }

    @Test func `a varint fills memory of exactly its size`() throws {
        let values: [UInt64] = (0..<64).flatMap { (shift: UInt64) in [1 << shift, (1 << shift) - 1] } + [.max]
        for value in values {
            var bytes = [UInt8](repeating: 0xFF, count: 1 + ProtobufBuilder.size(ofVarint: value))
            bytes.withUnsafeMutableBytes { memory in
                var builder = ProtobufBuilder(filling: memory)
                builder.varint(1, value)
            }
            #expect(try fields(of: bytes) == ["1:\(value)"])
        }
    }

    @Test func `groups are skipped up to the bound on their depth`() throws {
        func groups(_ depth: Int) -> [UInt8] {
            [UInt8](repeating: 0x0B, count: depth) + repeatElement(0x0C, count: depth)
        }
        #expect(try fields(of: groups(ProtobufScanner.maxGroupDepth) + [0x10, 7]) == ["1:0", "2:7"])
        #expect(throws: ProtobufError.self) { try fields(of: groups(ProtobufScanner.maxGroupDepth + 1)) }
    }

    @Test(
        arguments: [[0x00, 0], [0x08], [0x08, 0x80], [0x09, 1], [0x0A, 2, 1], [0x0B], [0x0C], [0x0D, 1], [0x0E]]
            as [[UInt8]])
    func `a malformed message is rejected`(bytes: [UInt8]) {
        #expect(throws: ProtobufError.self) { try fields(of: bytes) }
    }
}
