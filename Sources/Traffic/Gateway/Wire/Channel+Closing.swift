import NIOCore
import NIOSSL

extension Channel {
    /// Closes the socket without sending TLS's `close_notify`. That alert would tell the peer that the data is
    /// complete, and the close would have to wait for the peer's reply.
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
    /// Closes once all pending writes are done. If the input is already closed, a plain `close` would drop them.
    func closeAfterWrites(mode: CloseMode) {
        afterWrites { self.close(mode: mode, promise: nil) }
    }

    /// Calls `body` once all earlier writes have reached the kernel. It is not called if the channel closes first.
    func afterWrites(_ body: @escaping () -> Void) {
        writeAndFlush(NIOAny(ByteBuffer())).assumeIsolated().whenSuccess { body() }
    }
}
