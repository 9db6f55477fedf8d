#if os(Linux)
    import CEpoll

    #if canImport(Glibc)
        import Glibc
    #else
        import Musl
    #endif

    /// Reads the sockets of a busy event loop through a separate epoll instance, before NIO's selector gets to them.
    ///
    /// Reading through NIO costs about as much as all of the gateway's other work on a request. This class avoids that
    /// cost. It also reads all sockets before it handles any input, which keeps the handlers' code in the CPU's caches.
    ///
    /// The sockets also stay registered with NIO's selector, which handles the uncommon cases: the end of a stream, the
    /// rest of a long message, and input for a handler that has paused reading.
    final class ReadBatch {
        static let maxSockets: Int = 64

        let epoll: CInt
        private let events: UnsafeMutablePointer<epoll_event> = .allocate(capacity: maxSockets)
        /// The registered sockets, indexed by descriptor.
        private var sockets: [DirectSocket?] = []
        private var received: [DirectSocket] = []

        /// Returns nil if the process is out of descriptors.
        init?() {
            epoll = epoll_create1(O_CLOEXEC)
            guard epoll >= 0 else { return nil }
        }

        deinit {
            if epoll >= 0 { close(epoll) }
            events.deallocate()
        }

        func add(_ socket: DirectSocket) {
            let index = Int(socket.descriptor)
            guard apus_epoll_follow(epoll, socket.descriptor) == 0 else { return }
            if index >= sockets.count { sockets += repeatElement(nil, count: index + 1 - sockets.count) }
            sockets[index] = socket
        }

        func unregister(_ socket: DirectSocket) {
            epoll_ctl(epoll, EPOLL_CTL_DEL, socket.descriptor, nil)
        }

        /// Removes a closed socket from `sockets`. It needs no `unregister`, because the kernel removes a socket from
        /// epoll once all duplicates of its descriptor are closed.
        func remove(_ socket: DirectSocket) {
            let index = Int(socket.descriptor)
            if index < sockets.count, sockets[index] === socket { sockets[index] = nil }
        }

        /// Reads the sockets that have new input, without waiting, and passes that input to their pipelines.
        ///
        /// - Returns: the number of sockets read, but 0 if any of them may still have unread input. After any result of
        ///   0, stop calling this method in a loop, and let NIO do the reading.
        func read() -> Int {
            for index in 0..<max(0, Int(epoll_wait(epoll, events, CInt(Self.maxSockets), 0))) {
                let descriptor = Int(apus_epoll_socket(events + index))
                if let socket = sockets[descriptor], socket.receive() { received.append(socket) }
            }
            defer { received.removeAll(keepingCapacity: true) }
            var isDrained = true
            for socket in received {
                if socket.mayHaveMoreInput { isDrained = false }
                socket.deliver()
            }
            return isDrained ? received.count : 0
        }
    }
#else
    /// A stub for platforms without epoll, where NIO's selector does all the reading.
    final class ReadBatch {
        init?() { nil }

        func add(_ socket: DirectSocket) {}
        func unregister(_ socket: DirectSocket) {}
        func remove(_ socket: DirectSocket) {}
        func read() -> Int { 0 }
    }
#endif
