import NIOCore

#if canImport(Musl)
    import Musl
#elseif canImport(Glibc)
    import Glibc
#endif

/// Linux's `struct ucred`: what the kernel noted of the process that connected to a Unix socket.
struct PeerCredentials: Sendable {
    let process: Int32
    let user: UInt32
    let group: UInt32

    /// Nil for other sockets and other systems. To be called on the channel's event loop, where the answer comes at once.
    static func of(_ channel: any Channel) -> PeerCredentials? {
        var found: PeerCredentials?
        #if os(Linux)
            guard case .unixDomainSocket? = channel.localAddress, let socket = channel as? any SocketOptionProvider
            else { return nil }
            let answer: EventLoopFuture<PeerCredentials> = socket.unsafeGetSocketOption(
                level: SocketOptionLevel(SOL_SOCKET), name: SO_PEERCRED)
            answer.assumeIsolated().whenSuccess { found = $0 }
        #endif
        return found
    }
}
