import ApusPrimitives
import NIOCore
import Testing

@testable import ApusGateway

@Suite struct HeadWriterTests {
    @Test func `parts of any length follow what the buffer holds, in order`() {
        var random = SeededRandom(seed: 1)
        let sizes = [0, 1, 20, 500, HeadWriter.capacity - 1, HeadWriter.capacity, HeadWriter.capacity + 1]
        for _ in 0..<200 {
            var buffer = ByteBuffer(bytes: [9])
            var expected: [UInt8] = [9]
            HeadWriter.write(to: &buffer) { out in
                for number in UInt8(0)..<6 {
                    let part = [UInt8](repeating: number, count: sizes.randomElement(using: &random)!)
                    expected += part
                    if random.next() % 4 == 0 {
                        out.withBuffer { $0.writeBytes(part) }
                    } else {
                        part.withUnsafeBytes { out.writeBytes($0) }
                    }
                }
            }
            #expect(Array(buffer: buffer) == expected)
        }
    }
}
