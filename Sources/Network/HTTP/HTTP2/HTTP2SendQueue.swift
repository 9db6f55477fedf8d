import NIOCore

/// The bytes of one stream that wait for a window or for the round-robin scheduler.
struct HTTP2SendQueue: Sendable {
    /// Chunks up to this size are copied into a shared buffer instead of being retained.
    static let copiedBytes = 4_096
    private static let ownBytes = 8_192

    private var chunks: [ByteBuffer] = []
    private var head = 0
    /// Whether the last chunk is our own buffer, which may be appended to.
    private var ownsLast = false
    private(set) var count = 0

    var isEmpty: Bool { count == 0 }

    mutating func append(_ chunk: ByteBuffer) {
        let size = chunk.readableBytes
        guard size > 0 else { return }
        count += size
        guard size <= Self.copiedBytes else {
            chunks.append(chunk)
            ownsLast = false
            return
        }
        let last = own(size)
        chunks[last].writeImmutableBuffer(chunk)
    }

    /// Appends a gRPC message with its five-byte prefix.
    mutating func append(message: ByteBuffer, compressed: Bool) {
        count += 5
        let last = own(5)
        chunks[last].writeMultipleIntegers(UInt8(compressed ? 1 : 0), UInt32(truncatingIfNeeded: message.readableBytes))
        append(message)
    }

    /// Returns the index of a chunk that we own and that has room for `count` bytes.
    private mutating func own(_ count: Int) -> Int {
        if !ownsLast || head == chunks.count || chunks[chunks.count - 1].writableBytes < count {
            chunks.append(ByteBufferAllocator().buffer(capacity: max(Self.ownBytes, count)))
            ownsLast = true
        }
        return chunks.count - 1
    }

    /// Moves the first `count` bytes, which must be present, to `output`.
    mutating func move(_ count: Int, to output: inout ByteBuffer) {
        self.count -= count
        var left = count
        while left > 0 {
            let size = min(left, chunks[head].readableBytes)
            chunks[head].readWithUnsafeReadableBytes { bytes in
                output.writeBytes(UnsafeRawBufferPointer(rebasing: bytes[..<size]))
                return size
            }
            left -= size
            guard chunks[head].readableBytes == 0 else { continue }
            if isEmpty, left == 0 { return removeAll() }
            chunks[head] = ByteBuffer()
            head += 1
            if head >= 16, head * 2 >= chunks.count {
                chunks.removeFirst(head)
                head = 0
            }
        }
    }

    mutating func removeAll() {
        if !chunks.isEmpty { chunks = [] }
        head = 0
        ownsLast = false
        count = 0
    }
}
