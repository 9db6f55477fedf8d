package import NIOCore

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#else
    import Darwin
#endif

extension Channel {
    /// Sets whether closing the socket resets the connection, and discards what the kernel has not sent.
    ///
    /// A reset is the only sign of a cut for a client that takes the end of the connection for the end of the body. The
    /// kernel also sends it if the process is killed. A channel without a socket is left as it is.
    package func setResetsOnClose(_ resets: Bool) {
        _ = (self as? any SocketOptionProvider)?.setSoLinger(linger(l_onoff: resets ? 1 : 0, l_linger: 0))
    }
}
