import NIOCore

/// A channel that has no socket of its own, and so rejects the operations that need one.
protocol SocketlessChannel: Channel, ChannelCore {}

extension SocketlessChannel {
    var _channelCore: any ChannelCore { self }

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
