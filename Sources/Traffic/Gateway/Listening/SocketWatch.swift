#if os(Linux)
    import ApusPrimitives
    import CEpoll
    import Dispatch

    #if canImport(Glibc)
        import Glibc
    #else
        import Musl
    #endif

    /// Uses epoll to report when sockets that are not registered with any event loop become readable.
    final class SocketWatch {
        private let epoll: CInt
        private let source: any DispatchSourceRead
        private let isWatching = Locked(true)

        /// - Parameter report: called once per socket, when the socket becomes readable. It runs on another thread, and
        ///   never after `deinit`.
        init?(report: @escaping @Sendable (CInt) -> Void) {
            epoll = epoll_create1(O_CLOEXEC)
            guard epoll >= 0 else { return nil }
            source = DispatchSource.makeReadSource(
                fileDescriptor: epoll, queue: DispatchQueue(label: "apus.gateway.parked"))
            source.setEventHandler { [epoll, isWatching] in
                while case let socket = apus_epoll_next(epoll), socket >= 0 {
                    isWatching.withLock { if $0 { report(socket) } }
                }
            }
            source.setCancelHandler { [epoll] in close(epoll) }
            source.activate()
        }

        deinit {
            isWatching.withLock { $0 = false }
            source.cancel()
        }

        func add(_ socket: CInt) -> Bool { apus_epoll_add(epoll, socket) == 0 }
        func remove(_ socket: CInt) { epoll_ctl(epoll, EPOLL_CTL_DEL, socket, nil) }
        static func releaseFreePages() { apus_release_free_pages() }
    }
#else
    /// A stub for platforms without epoll; its initializer returns nil. On Linux, this class watches idle sockets so
    /// that their NIO channels can be freed to save memory. Other platforms keep those channels.
    final class SocketWatch {
        init?(report: @escaping @Sendable (CInt) -> Void) { nil }

        func add(_ socket: CInt) -> Bool { false }
        func remove(_ socket: CInt) {}
        static func releaseFreePages() {}
    }
#endif
