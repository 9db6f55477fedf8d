import ApusPrimitives
package import NIOCore

/// The client of a connection that `MutualTLS` has accepted.
package final class MutualPeer: Sendable {
    /// Tells the handlers of a connection to ask the client for a new one, if they can do so without losing a request.
    package struct RetireEvent: Sendable {}

    package let address: SocketAddress?
    package let localAddress: SocketAddress?
    let proven = Locked<String?>(nil)

    init(address: SocketAddress?, localAddress: SocketAddress?) {
        (self.address, self.localAddress) = (address, localAddress)
    }

    /// Of a channel, on its event loop; nil if `MutualTLS` has not accepted it.
    package static func of(_ channel: any Channel) -> MutualPeer? {
        try? channel.pipeline.syncOperations.handler(type: MutualTLSChooser.self).peer
    }

    /// The SPIFFE id that it has proven; nil for clear text. It is known before the first byte reaches a handler.
    package var identity: String? { proven.withLock { $0 } }
}
