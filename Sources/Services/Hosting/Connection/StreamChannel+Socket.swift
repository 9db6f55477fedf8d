import NIOCore

/// An HTTP/2 stream has no socket of its own, so it exposes its connection's socket properties, read-only.
extension StreamChannel {
    var parent: (any Channel)? { connection }
    var allocator: ByteBufferAllocator { connection.allocator }
    var localAddress: SocketAddress? { connection.localAddress }
    var remoteAddress: SocketAddress? { connection.remoteAddress }
    var _channelCore: any ChannelCore { self }

    func localAddress0() throws -> SocketAddress { try connection._channelCore.localAddress0() }
    func remoteAddress0() throws -> SocketAddress { try connection._channelCore.remoteAddress0() }

    func getOption<Option: ChannelOption>(_ option: Option) -> EventLoopFuture<Option.Value> {
        connection.getOption(option)
    }

    func setOption<Option: ChannelOption>(_ option: Option, value: Option.Value) -> EventLoopFuture<Void> {
        eventLoop.makeFailedFuture(ChannelError.operationUnsupported)
    }

    func register0(promise: EventLoopPromise<Void>?) { decline(promise) }
    func bind0(to: SocketAddress, promise: EventLoopPromise<Void>?) { decline(promise) }
    func connect0(to: SocketAddress, promise: EventLoopPromise<Void>?) { decline(promise) }
    func triggerUserOutboundEvent0(_ event: Any, promise: EventLoopPromise<Void>?) { decline(promise) }

    // NIO calls these two methods for data and errors that reach the end of the pipeline. They are empty because the
    // pipeline's handlers have already dealt with both.
    func channelRead0(_ data: NIOAny) {}
    func errorCaught0(error: any Error) {}

    private func decline(_ promise: EventLoopPromise<Void>?) { promise?.fail(ChannelError.operationUnsupported) }
}
