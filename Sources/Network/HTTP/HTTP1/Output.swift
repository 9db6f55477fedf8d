public import NIOCore

/// Collects small writes into one, so that a head and a short body cost one system call. Large pieces are passed on as
/// they are, without copying. A class, since a flush may call back into whoever is flushing.
@usableFromInline
package final class Output {
    /// Pieces up to this size are copied together.
    package static let maxCopy = 8 << 10
    /// What is collected is written when it reaches this size.
    package static let maxPending = 16 << 10

    @usableFromInline var pending = ByteBuffer()
    private let allocator: ByteBufferAllocator
    private var needsFlush = false

    package init(_ allocator: ByteBufferAllocator) {
        self.allocator = allocator
    }

    /// What has been appended and not yet handed to the channel.
    package var pendingBytes: Int { pending.readableBytes }

    /// Appends what `body` writes.
    @inlinable @inline(__always)
    package func append(_ body: (inout ByteBuffer) -> Void) {
        if pending.capacity == 0 { allocate() }
        body(&pending)
    }

    @usableFromInline
    func allocate() {
        pending = allocator.buffer(capacity: 2048)
    }

    /// For a connection that is idle.
    package func releaseMemory() {
        if pending.readableBytes == 0 { pending = ByteBuffer() }
    }

    /// Appends a piece of a body, as a chunk of the chunked coding if asked for.
    package func append(_ piece: ByteBuffer, chunked: Bool, to context: ChannelHandlerContext) {
        if chunked { pending.writeString(String(piece.readableBytes, radix: 16) + "\r\n") }
        if piece.readableBytes <= Self.maxCopy {
            pending.writeImmutableBuffer(piece)
        } else {
            writePending(to: context)
            needsFlush = true
            context.write(NIOAny(piece), promise: nil)
        }
        if chunked { pending.writeStaticString("\r\n") }
        if pending.readableBytes >= Self.maxPending { writePending(to: context) }
    }

    /// Hands everything to the channel and to the kernel, and uses the memory again when both have let go of it.
    package func flush(to context: ChannelHandlerContext) {
        var written = pending
        pending = ByteBuffer()
        if written.readableBytes > 0 {
            needsFlush = true
            context.write(NIOAny(written), promise: nil)
        }
        if needsFlush {
            needsFlush = false
            context.flush()
        }
        guard pending.capacity == 0 else { return }
        if written.capacity <= 2 * Self.maxPending {
            written.clear()
            pending = written
        }
    }

    private func writePending(to context: ChannelHandlerContext) {
        guard pending.readableBytes > 0 else { return }
        let written = pending
        pending = ByteBuffer()
        needsFlush = true
        context.write(NIOAny(written), promise: nil)
    }
}
