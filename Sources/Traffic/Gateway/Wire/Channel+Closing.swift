import NIOCore
import NIOSSL

extension Channel {
    /// Closes the socket immediately, without TLS's `close_notify` alert. A normal TLS close sends that alert and waits
    /// for a reply. The alert also tells the peer that the data is complete, which is wrong after a failure.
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
    /// Closes once all pending writes are done. Use it if the peer may have closed its sending side (a half-close). On
    /// such a channel, a plain `close` would drop the unwritten bytes.
    func closeAfterWrites(mode: CloseMode) {
        afterWrites { self.close(mode: mode, promise: nil) }
    }

    /// Calls `body` once all earlier writes have reached the kernel. It is not called if the channel closes first.
    func afterWrites(_ body: @escaping () -> Void) {
        writeAndFlush(NIOAny(ByteBuffer())).assumeIsolated().whenSuccess { body() }
    }
}
