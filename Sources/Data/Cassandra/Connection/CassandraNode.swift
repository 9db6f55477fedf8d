import ApusPrimitives
import ApusResilience

/// The connection to one node, which reconnects as needed.
final class CassandraNode: Sendable {
    private struct State {
        var connection: CassandraConnection?
        var dial: Signal<CassandraConnection>?
        var lastFailure: (error: any Error, at: MonotonicTime)?
        var end: CassandraError?
    }

    /// The backoff between dials for calls that need this node, and between background dials.
    private static let (shortPause, longPause) = (Duration.milliseconds(50), Duration.seconds(1))

    let endpoint: HostPort
    private let dialer: CassandraDialer
    private let state = Locked(State())

    init(_ endpoint: HostPort, dialer: CassandraDialer) { (self.endpoint, self.dialer) = (endpoint, dialer) }

    deinit { close(because: .closed) }

    /// Returns whether it is connected. If not, it dials in the background, so that no call has to wait for that.
    func probe() -> Bool {
        if state.withLock({ $0.connection })?.isOpen == true { return true }
        _ = try? dial(after: Self.longPause)
        return false
    }

    func connection() async throws -> CassandraConnection {
        if let known = state.withLock({ $0.connection }), known.isOpen { return known }
        return try await dial(after: Self.shortPause).value
    }

    func close(because error: CassandraError) {
        let connection = state.withLock { state in
            state.end = state.end ?? error
            return state.connection.take()
        }
        connection?.fail(error)
    }

    private func dial(after backoff: Duration) throws -> Signal<CassandraConnection> {
        let (dial, isNew) = try state.withLock { state in
            if let end = state.end { throw end }
            if let dial = state.dial { return (dial, false) }
            if let last = state.lastFailure, TimeSource.continuous.now() < last.at + backoff { throw last.error }
            let dial = Signal<CassandraConnection>()
            if let made = state.connection, made.isOpen {
                dial.send(made)
                return (dial, false)
            }
            state.dial = dial
            return (dial, true)
        }
        // The dial has its own timeout, and outlives its caller, or callers with short deadlines would never connect.
        if isNew { Task { dial.settle(await self.connect()) } }
        return dial
    }

    private func connect() async -> Result<CassandraConnection, any Error> {
        do {
            let connection = try await dialer.connect(to: endpoint)
            let end = state.withLock { state in
                (state.connection, state.dial, state.lastFailure) = (connection, nil, nil)
                return state.end
            }
            if let end { connection.fail(end) }
            return .success(connection)
        } catch {
            state.withLock { ($0.dial, $0.lastFailure) = (nil, (error, TimeSource.continuous.now())) }
            return .failure(error)
        }
    }
}
