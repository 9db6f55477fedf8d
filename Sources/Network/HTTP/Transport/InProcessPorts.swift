import ApusPrimitives
package import NIOCore

/// The HTTP ports of this process that accept connections without a socket.
package enum InProcessPorts {
    /// Returns the client's end of a new, active connection on the given event loop; nil if a socket must be used.
    package typealias Accept = @Sendable (any EventLoop) -> (any Channel)?

    private static let all = Locked<[SocketAddress: Accept]>([:])

    /// Sets the acceptor of an address on which this process listens; nil removes it.
    package static func set(_ accept: Accept?, at address: SocketAddress) { all.withLock { $0[address] = accept } }

    /// Connects as `Accept` does. It must be called on `loop`.
    package static func connect(to address: SocketAddress, on loop: any EventLoop) -> (any Channel)? {
        all.withLock { $0[address] }?(loop)
    }
}
