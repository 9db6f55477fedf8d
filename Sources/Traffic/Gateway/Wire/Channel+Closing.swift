import NIOCore
import NIOSSL

extension Channel {
    /// Closes the socket without TLS's `close_notify`, which would tell the peer that the data is complete and make the
    /// close wait for the peer's reply.
    func closeBelowTLS() {
        let tls = try? pipeline.syncOperations.context(handlerType: NIOSSLHandler.self)
        if let tls { tls.close(promise: nil) } else { close(promise: nil) }
    }

    /// Sends TLS's `close_notify`, and closes without waiting for the peer's `close_notify`.
    func closeWithoutWaiting() {
        close(promise: nil)
        if isActive { closeBelowTLS() }
    }
}

extension ChannelHandlerContext {
    /// Closes once all pending writes are done. On a half-closed channel, a plain `close` would drop unwritten bytes.
    func closeAfterWrites(mode: CloseMode) {
        afterWrites { self.close(mode: mode, promise: nil) }
    }

    /// Calls `body` once all earlier writes have reached the kernel. It is not called if the channel closes first.
    func afterWrites(_ body: @escaping () -> Void) {
        writeAndFlush(NIOAny(ByteBuffer())).assumeIsolated().whenSuccess { body() }
    }
}
