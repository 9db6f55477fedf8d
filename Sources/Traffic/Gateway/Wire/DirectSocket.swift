import ApusHTTP
import NIOCore

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#else
    import Darwin
#endif

/// The handler that consumes a `DirectSocket`'s input. `takesInput` says whether it wants more input now.
protocol BatchReader: AnyObject {
    var takesInput: Bool { get }
}

/// Collects a connection's short writes, and sends them to the socket with one system call.
///
/// The send happens after the event loop has read all ready sockets, so the peer wakes once for many messages. NIO's
/// write queue is bypassed because it costs much more CPU time per write. Long writes, and bytes that the socket cannot
/// take, still use that queue. On a busy event loop, reads bypass NIO too (see `ReadBatch`).
final class DirectSocket: ChannelOutboundHandler, BatchWriter {
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// The maximum number of unsent bytes that one connection may keep in the `WriteBatch`. These bytes bypass NIO's
    /// write queue, so NIO's back-pressure does not limit them.
    static let maxBytes: Int = 16 << 10
    /// The minimum and maximum size of the buffer for `receive`, which grows when a read fills it.
    static let inputBytes: ClosedRange<Int> = (2 << 10)...(16 << 10)

    let descriptor: CInt
    private let channel: any Channel
    private let batch: WriteBatch
    private var context: ChannelHandlerContext?
    private var reader: (any BatchReader)?
    private var isInReadBatch: Bool = false
    private var input: ByteBuffer = ByteBuffer()
    private var readError: CInt?
    private var awaitsDelivery: Bool = false
    /// The range of this connection's unsent bytes within the storage of `batch`.
    private var waiting: Range<Int> = 0..<0
    /// Whether the channel may still have unwritten bytes, which a direct write to the socket must not overtake.
    private var mayBeQueued: Bool = true

    /// Adds a `DirectSocket` as the first handler of the pipeline. Never insert a handler that transforms outbound
    /// bytes, such as TLS, between it and the socket, because direct writes would bypass that handler.
    ///
    /// - Parameter reader: the last handler of the pipeline. If it is given, the `DirectSocket` may also read from the
    ///   socket itself, bypassing NIO.
    /// - Returns: nil for a channel without a socket.
    @discardableResult
    static func install(in channel: any Channel, batch: WriteBatch, reader: (any BatchReader)? = nil) -> DirectSocket? {
        let pipeline = channel.pipeline.syncOperations
        guard let socket = try? pipeline.withUnsafeTransportIfAvailable(of: CInt.self, { $0 }) else { return nil }
        let handler = DirectSocket(descriptor: socket, channel: channel, batch: batch, reader: reader)
        return (try? pipeline.addHandler(handler, position: .first)) == nil ? nil : handler
    }

    private init(descriptor: CInt, channel: any Channel, batch: WriteBatch, reader: (any BatchReader)?) {
        self.descriptor = descriptor
        self.reader = reader
        self.channel = channel
        self.batch = batch
    }

    /// Copies the bytes into the `WriteBatch`, to be sent later in this event loop iteration.
    ///
    /// - Returns: false if the bytes were not copied, and must be written through the channel instead.
    func append(_ bytes: UnsafeRawBufferPointer) -> Bool {
        guard waiting.count + bytes.count <= Self.maxBytes else { return false }
        if mayBeQueued {
            guard (try? channel.syncOptions?.getOption(.bufferedWritableBytes)) == 0 else { return false }
            mayBeQueued = false
        }
        guard !bytes.isEmpty else { return true }
        guard let range = batch.store(bytes, after: waiting) else { return false }
        if waiting.isEmpty { batch.add(self) }
        waiting = range
        return true
    }

    func writeBatch() {
        guard !waiting.isEmpty else { return }
        let bytes = batch.bytes(in: waiting)
        waiting = 0..<0
        // The descriptor of a closed channel may belong to another connection already.
        guard channel.isActive else { return }
        if !isInReadBatch, reader != nil, batch.isBusy { joinReadBatch() }
        let sent = send(descriptor, bytes.baseAddress, bytes.count, CInt(MSG_NOSIGNAL))
        guard sent < bytes.count else { return }
        // Hand the unsent bytes to NIO. It will wait for the socket to become writable, and report any send error.
        mayBeQueued = true
        context?.writeAndFlush(wrapOutboundOut(ByteBuffer(bytes: bytes.dropFirst(max(0, sent)))), promise: nil)
    }

    func joinReadBatch() {
        isInReadBatch = true
        batch.reads?.add(self)
    }

    /// Removes the socket from the epoll set of the `ReadBatch`. Closing the descriptor normally does this. If a `dup`
    /// of the descriptor will stay open, call this method before closing.
    func leaveReadBatch() {
        if isInReadBatch { batch.reads?.unregister(self) }
    }

    var mayHaveMoreInput: Bool { input.writableBytes == 0 }

    /// Reads the socket once, if the reader asks for input.
    ///
    /// - Returns: whether there is something to `deliver`.
    func receive() -> Bool {
        // `receive` can be called twice before `deliver`, and the second call must not overwrite `input`. This happens
        // when epoll reports events for both this socket and an earlier socket that had the same descriptor number.
        guard !awaitsDelivery, channel.isActive, reader?.takesInput == true else { return false }
        let size = mayHaveMoreInput ? min(2 * input.capacity, Self.inputBytes.upperBound) : input.capacity
        input.moveWriterIndex(to: 0)
        input.writeWithUnsafeMutableBytes(minimumWritableBytes: max(size, Self.inputBytes.lowerBound)) {
            [descriptor] room in
            let count = recv(descriptor, room.baseAddress, room.count, 0)
            // Save the error for `deliver`. The kernel reports it only once, so NIO's next read would see just an EOF.
            if count < 0, errno != EAGAIN, errno != EINTR { readError = errno }
            return max(0, count)
        }
        awaitsDelivery = input.readableBytes > 0 || readError != nil
        return awaitsDelivery
    }

    /// Passes the result of `receive` to the pipeline, as the channel would.
    func deliver() {
        awaitsDelivery = false
        guard let context, channel.isActive else { return }
        if let readError {
            context.fireErrorCaught(IOError(errnoCode: readError, reason: "recv"))
            return context.close(promise: nil)
        }
        context.fireChannelRead(NIOAny(input))
        context.fireChannelReadComplete()
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        reader = nil
        if isInReadBatch { batch.reads?.remove(self) }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        if promise == nil, unwrapOutboundIn(data).withUnsafeReadableBytes(append) { return }
        mayBeQueued = true
        guard !waiting.isEmpty else { return context.write(data, promise: promise) }
        // Send the `waiting` bytes and `data` as one write, so that a reentrant write cannot get between them.
        var joined = ByteBuffer(bytes: batch.bytes(in: waiting))
        joined.writeImmutableBuffer(unwrapOutboundIn(data))
        waiting = 0..<0
        context.write(wrapOutboundOut(joined), promise: promise)
    }

    func flush(context: ChannelHandlerContext) {
        if mayBeQueued { context.flush() }
    }

    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        writeBatch()
        context.close(mode: mode, promise: promise)
    }
}

extension Output {
    @inline(__always)
    func appendHead(_ body: (inout HeadWriter) -> Void) {
        append { HeadWriter.write(to: &$0, body) }
    }

    func flush(to context: ChannelHandlerContext, or writer: DirectSocket?) {
        var isTaken: Bool = false
        append { pending in
            isTaken = pending.withUnsafeReadableBytes { writer?.append($0) == true }
            if isTaken { pending.clear() }
        }
        if !isTaken { flush(to: context) }
    }
}
