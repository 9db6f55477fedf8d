import NIOCore

/// An HTTP/2 stream has no socket of its own, so it exposes its connection's socket properties, read-only.
extension StreamChannel {
    var parent: (any Channel)? { connection }
    var allocator: ByteBufferAllocator { connection.allocator }
    var localAddress: SocketAddress? { connection.localAddress }
    var remoteAddress: SocketAddress? { connection.remoteAddress }

    func localAddress0() throws -> SocketAddress { try connection._channelCore.localAddress0() }
    func remoteAddress0() throws -> SocketAddress { try connection._channelCore.remoteAddress0() }

    func getOption<Option: ChannelOption>(_ option: Option) -> EventLoopFuture<Option.Value> {
        connection.getOption(option)
    }
}
