public import NIOCore

/// Coalesces small writes, so that a head and a short body cost one system call, and passes large chunks on without
/// copying. It is a class because a flush can re-enter its caller.
@usableFromInline
package final class Output {
    /// Chunks up to this size are copied into the pending buffer.
    package static let maxCopy = 8 << 10
    /// The pending buffer is written when it reaches this size.
    package static let maxPending = 16 << 10

    @usableFromInline var pending = ByteBuffer()
    private let allocator: ByteBufferAllocator
    private var needsFlush = false

    package init(_ allocator: ByteBufferAllocator) {
        self.allocator = allocator
    }

    package var pendingBytes: Int { pending.readableBytes }

    @inlinable @inline(__always)
    package func append(_ body: (inout ByteBuffer) -> Void) {
        if pending.capacity == 0 { allocate() }
        body(&pending)
    }

    @usableFromInline
    func allocate() {
        pending = allocator.buffer(capacity: 2048)
    }

    package func releaseMemory() {
        if pending.readableBytes == 0 { pending = ByteBuffer() }
    }

    package func append(_ chunk: ByteBuffer, chunked: Bool, to context: ChannelHandlerContext) {
        if chunked { pending.writeString(String(chunk.readableBytes, radix: 16) + "\r\n") }
        if chunk.readableBytes <= Self.maxCopy {
            pending.writeImmutableBuffer(chunk)
        } else {
            writePending(to: context)
            needsFlush = true
            context.write(NIOAny(chunk), promise: nil)
        }
        if chunked { pending.writeStaticString("\r\n") }
        if pending.readableBytes >= Self.maxPending { writePending(to: context) }
    }

    /// Writes and flushes everything, and keeps the buffer for reuse unless it has grown large.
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
