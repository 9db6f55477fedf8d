#if canImport(Glibc)
    internal import Glibc
#elseif canImport(Musl)
    internal import Musl
#else
    internal import Darwin
#endif

/// The values for the `type` argument of socket(2). Glibc declares them as an enum, and other C libraries as integers.
package enum SocketType {
    #if canImport(Glibc)
        package static let stream: Int32 = Int32(SOCK_STREAM.rawValue)
        package static let datagram: Int32 = Int32(SOCK_DGRAM.rawValue)
    #else
        package static let stream: Int32 = SOCK_STREAM
        package static let datagram: Int32 = SOCK_DGRAM
    #endif

    #if canImport(Glibc)
        /// The flag that keeps child processes from inheriting the socket.
        package static let closeOnExec: Int32 = Int32(SOCK_CLOEXEC.rawValue)
    #elseif os(Linux)
        package static let closeOnExec: Int32 = SOCK_CLOEXEC
    #else
        /// macOS has no such flag. There, `ChildProcess` and Foundation's `Process` close the descriptor in the child.
        package static let closeOnExec: Int32 = 0
    #endif
}
