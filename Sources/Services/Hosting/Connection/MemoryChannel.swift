import NIOCore

/// One end of a byte stream between two pipelines on the same event loop.
///
/// It has no half-closure: closing either direction ends the connection, after the other end has read what was written.
// Safe: mutable state is accessed only on the event loop, to which the pipeline dispatches every call.
final class MemoryChannel: SocketlessChannel, @unchecked Sendable {
    /// The channel stops being writable while the other end has more than this many bytes that it has not read.
    static let maxUnreadBytes = 64 << 10

    let eventLoop: any EventLoop
    let allocator = ByteBufferAllocator()
    private(set) lazy var pipeline = ChannelPipeline(channel: self)
    private(set) var isActive = true
    private(set) var isWritable = true

    private let address: SocketAddress
    private let closePromise: EventLoopPromise<Void>
    /// The other end of the connection; nil once either end has closed.
    private var peer: MemoryChannel?
    private var unread: ByteBuffer?
    private var isReadWanted = true
    private var isDeliveryDue = false

    static func pair(at address: SocketAddress, on loop: any EventLoop) -> (MemoryChannel, MemoryChannel) {
        let (first, second) = (MemoryChannel(address, loop), MemoryChannel(address, loop))
        first.peer = second
        second.peer = first
        return (first, second)
    }

    private init(_ address: SocketAddress, _ loop: any EventLoop) {
        self.address = address
        eventLoop = loop
        closePromise = loop.makePromise()
        // Initialize the lazy `pipeline` now, because a first access from several threads would be a data race.
        _ = pipeline
    }

    var closeFuture: EventLoopFuture<Void> { closePromise.futureResult }

    func write0(_ data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard let peer else { return promise?.fail(ChannelError.ioOnClosedChannel) ?? () }
        let bytes = unwrapData(data, as: ByteBuffer.self)
        // Copy the bytes, so that the writer can reuse its buffer.
        if peer.unread == nil { peer.unread = allocator.buffer(capacity: bytes.readableBytes) }
        peer.unread?.writeImmutableBuffer(bytes)
        if peer.unread?.readableBytes ?? 0 > Self.maxUnreadBytes { setWritable(false) }
        promise?.succeed()
    }

    func flush0() { peer?.deliverSoon() }

    func read0() {
        isReadWanted = true
        deliverSoon()
    }

    func close0(error: any Error, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        guard isActive else { return promise?.fail(ChannelError.alreadyClosed) ?? () }
        isActive = false
        unread = nil
        if let peer = peer.take() {
            peer.peer = nil
            peer.deliverSoon()
        }
        promise?.succeed()
        pipeline.syncOperations.fireChannelInactive()
        // Remove the handlers later, as a socket channel does, because the closing handler may still use its context.
        eventLoop.execute {
            self.removeHandlers(pipeline: self.pipeline)
            self.closePromise.succeed()
        }
    }

    /// Whether there is something to pass to the pipeline now. Normally, `unread` bytes wait until the pipeline asks
    /// for a read. Once the peer has closed, the remaining bytes and the end of the stream are delivered regardless.
    private var canDeliver: Bool { isActive && (peer == nil || isReadWanted && unread != nil) }

    /// Schedules a delivery. It is never immediate, so that a write does not call back into the writer.
    private func deliverSoon() {
        guard canDeliver, !isDeliveryDue else { return }
        isDeliveryDue = true
        eventLoop.execute { self.deliver() }
    }

    private func deliver() {
        isDeliveryDue = false
        guard canDeliver else { return }
        let operations = pipeline.syncOperations
        if let bytes = unread.take() {
            isReadWanted = false
            peer?.setWritable(true)
            if bytes.readableBytes > 0 { operations.fireChannelRead(NIOAny(bytes)) }
            operations.fireChannelReadComplete()
            if isActive { operations.read() }
        }
        if peer == nil, unread == nil { close0(error: ChannelError.eof, mode: .all, promise: nil) }
    }

    private func setWritable(_ isWritable: Bool) {
        guard isWritable != self.isWritable else { return }
        self.isWritable = isWritable
        pipeline.syncOperations.fireChannelWritabilityChanged()
    }

    var parent: (any Channel)? { nil }
    var localAddress: SocketAddress? { address }
    var remoteAddress: SocketAddress? { address }

    func localAddress0() -> SocketAddress { address }
    func remoteAddress0() -> SocketAddress { address }

    func getOption<Option: ChannelOption>(_ option: Option) -> EventLoopFuture<Option.Value> {
        eventLoop.makeFailedFuture(ChannelError.operationUnsupported)
    }
}
