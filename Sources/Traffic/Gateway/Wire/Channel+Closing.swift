import NIOCore
import NIOSSL

extension Channel {
    /// Closes the socket at once. TLS would declare all data complete, and wait for the peer to answer.
    func closeBelowTLS() {
        let tls = try? pipeline.syncOperations.context(handlerType: NIOSSLHandler.self)
        if let tls { tls.close(promise: nil) } else { close(promise: nil) }
    }

    /// Lets TLS say that the connection ends, and does not wait for the peer to agree.
    func closeWithoutWaiting() {
        close(promise: nil)
        if isActive { closeBelowTLS() }
    }
}

extension ChannelHandlerContext {
    /// Closes when all is written. With its input shut, the channel would close immediately and drop the rest.
    func closeAfterWrites(mode: CloseMode) {
        afterWrites { self.close(mode: mode, promise: nil) }
    }

    /// Calls `body` when the kernel has taken all that was written, and never if the channel closes earlier.
    func afterWrites(_ body: @escaping () -> Void) {
        writeAndFlush(NIOAny(ByteBuffer())).assumeIsolated().whenSuccess { body() }
    }
}
