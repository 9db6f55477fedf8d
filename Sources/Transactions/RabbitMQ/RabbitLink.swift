import ApusChannels
import ApusMessaging
import ApusPrimitives

/// A connection that is made when it is needed, and again after it has failed.
struct RabbitLink: Sendable {
    private struct State {
        var connection: AMQPConnection?
        var channels: [String: AMQPChannel] = [:]
        var failures = 0
        var lastFailure = MessagingError.closed
        var isClosed = false
    }

    let dialer: AMQPDialer
    private let state = Locked(State())
    private let lock = Semaphore(permits: 1)

    init(_ dialer: AMQPDialer) { self.dialer = dialer }

    func connection() async throws -> AMQPConnection {
        let failures = state.withLock { $0.failures }
        return try await lock.withPermit {
            let now = state.withLock { $0 }
            if now.isClosed { throw MessagingError.closed }
            if let connection = now.connection, connection.isOpen { return connection }
            // Callers that waited for an attempt share its failure, or the last one would wait for all their timeouts.
            if now.failures > failures { throw now.lastFailure }
            do {
                let connection = try await dialer.connect()
                let isClosed = state.withLock {
                    ($0.connection, $0.channels) = (connection, [:])
                    return $0.isClosed
                }
                if isClosed { await connection.close() }
                return connection
            } catch let error as MessagingError {
                state.withLock { ($0.failures, $0.lastFailure) = ($0.failures + 1, error) }
                throw error
            }
        }
    }

    /// Returns a channel with confirms. Each exchange has its own, because a rejection closes the channel.
    func channel(for exchange: String) async throws -> AMQPChannel {
        if let channel = state.withLock({ $0.channels[exchange] }), channel.isOpen { return channel }
        let connection = try await connection()
        return try await lock.withPermit {
            if let channel = state.withLock({ $0.channels[exchange] }), channel.isOpen { return channel }
            let channel = try await connection.openChannel()
            channel.selectConfirms()
            state.withLock { $0.channels[exchange] = channel }
            return channel
        }
    }

    func close() async {
        let connection = state.withLock {
            $0.isClosed = true
            return $0.connection.take()
        }
        await connection?.close()
    }
}
