import NIOCore

#if canImport(Musl)
    import Musl
#elseif canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// The credentials of the process that connected to a Unix socket. On Linux it has the layout of `struct ucred`.
struct PeerCredentials: Sendable {
    #if os(Linux)
        let process: Int32
        let user: UInt32
        let group: UInt32
    #else
        let user: UInt32
    #endif

    /// Returns the peer's credentials, or nil if `channel` is not a Unix socket. Call it on the channel's event loop,
    /// because only there is the socket option read synchronously.
    static func of(_ channel: any Channel) -> PeerCredentials? {
        guard case .unixDomainSocket? = channel.localAddress, let socket = channel as? any SocketOptionProvider
        else { return nil }
        var found: PeerCredentials?
        #if os(Linux)
            let option: EventLoopFuture<PeerCredentials> = socket.unsafeGetSocketOption(
                level: SocketOptionLevel(SOL_SOCKET), name: SO_PEERCRED)
            option.assumeIsolated().whenSuccess { found = $0 }
        #else
            let option: EventLoopFuture<xucred> = socket.unsafeGetSocketOption(level: SOL_LOCAL, name: LOCAL_PEERCRED)
            option.assumeIsolated().whenSuccess { found = PeerCredentials(user: $0.cr_uid) }
        #endif
        return found
    }
}
