import NIOCore
import NIOSSL

extension Channel {
    /// Closes the socket without TLS's `close_notify`, which would declare the data complete and await a reply.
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
    /// Closes after all writes. A plain close of a channel whose input is shut would drop the unwritten bytes.
    func closeAfterWrites(mode: CloseMode) {
        afterWrites { self.close(mode: mode, promise: nil) }
    }

    /// Calls `body` when the kernel has taken all that was written, and never if the channel closes earlier.
    func afterWrites(_ body: @escaping () -> Void) {
        writeAndFlush(NIOAny(ByteBuffer())).assumeIsolated().whenSuccess { body() }
    }
}
