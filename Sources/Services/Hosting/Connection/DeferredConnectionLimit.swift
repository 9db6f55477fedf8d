import ApusNet
import ApusPrimitives
import HummingbirdCore
import Logging
import NIOCore

/// Keeps Hummingbird from accepting connections until a `ConnectionLimit` is in place. Hummingbird reveals its
/// listening channel only after it has bound it.
struct DeferredConnectionLimit: AvailableConnectionsDelegate {
    private let limit: ConnectionLimit
    private let logger: Logger
    private let isInstalled: Locked<Bool> = Locked(false)

    init(_ limit: ConnectionLimit, logger: Logger) {
        self.limit = limit
        self.logger = logger
    }

    /// Begins to accept connections on `listener`. It does nothing if the server has stopped meanwhile.
    func install(in listener: any Channel) async {
        try? await listener.eventLoop.submit {
            // The limit's handler goes before this one, and absorbs the errors that a backoff cures.
            try listener.pipeline.syncOperations.addHandler(ListenerErrorLogger(logger), position: .first)
            try limit.install(in: listener)
            isInstalled.withLock { $0 = true }
            listener.read()
        }.get()
    }

    func isAcceptingNewConnections() -> Bool { isInstalled.withLock { $0 } }
    func connectionOpened() {}
    func connectionClosed() {}
}
