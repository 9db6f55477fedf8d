import ApusChannels
import ApusPrimitives
import ApusResilience

final class RedisNode: Sendable {
    private struct State {
        var shared: [RedisConnection?]
        var dials: [Signal<RedisConnection>?]
        var currentSlot = 0
        var idle: [RedisConnection] = []
        var lent: [ObjectIdentifier: RedisConnection] = [:]
        /// The last connection error, cached so that an unavailable server is not dialed for each command.
        var lastFailure: (error: RedisError, until: MonotonicTime)?
        var renewed = MonotonicTime(nanoseconds: .min)
        var isCluster = false
        var isClosed = false
    }

    private static let maxIdle = 8

    let endpoint: RedisEndpoint
    private let dialer: RedisDialer
    private let exclusivePermits: Semaphore
    private let state: Locked<State>

    init(_ endpoint: RedisEndpoint, dialer: RedisDialer) {
        (self.endpoint, self.dialer) = (endpoint, dialer)
        exclusivePermits = Semaphore(permits: max(dialer.settings.maxExclusiveConnections, 1))
        let count = max(dialer.settings.connections, 1)
        state = Locked(State(shared: Array(repeating: nil, count: count), dials: Array(repeating: nil, count: count)))
    }

    deinit { close() }

    /// Known once a shared connection was made.
    var isCluster: Bool { state.withLock { $0.isCluster } }

    /// The next shared connection in round-robin order, if it has been opened. It may have failed since.
    var ready: RedisConnection? {
        state.withLock { state in
            state.currentSlot = state.currentSlot + 1 < state.shared.count ? state.currentSlot + 1 : 0
            return state.shared[state.currentSlot]
        }
    }

    /// Returns an open shared connection, and dials if necessary.
    func connection() async throws -> RedisConnection {
        let (slot, known) = state.withLock { ($0.currentSlot, $0.shared[$0.currentSlot]) }
        if let known, known.isOpen { return known }
        let (dial, isNew) = try state.withLock { state in
            if let dial = state.dials[slot] { return (dial, false) }
            if let last = state.lastFailure, TimeSource.continuous.now() < last.until { throw last.error }
            let dial = Signal<RedisConnection>()
            if let made = state.shared[slot], made !== known {
                dial.send(made)
                return (dial, false)
            }
            state.dials[slot] = dial
            return (dial, true)
        }
        // The dial has its own timeout, and outlives its caller, or callers with short deadlines would never connect.
        if isNew { Task { dial.settle(await self.dial(slot)) } }
        return try await dial.value
    }

    /// Lends a connection; it is used again if `body` leaves it open.
    func withExclusiveConnection<Value>(until deadline: MonotonicTime, _ body: (RedisConnection) async throws -> Value)
        async throws -> Value
    {
        try await acquirePermit(until: deadline)
        defer { exclusivePermits.release() }
        var idle = state.withLock { $0.idle.popLast() }
        while idle?.isOpen == false { idle = state.withLock { $0.idle.popLast() } }
        let connection =
            if let idle { idle } else { try await dialer.connect(to: endpoint, until: deadline).connection }
        keep(connection) { $0.lent[ObjectIdentifier(connection)] = connection }
        defer { giveBack(connection) }
        do {
            return try await body(connection)
        } catch {
            // The server may still be blocking on it.
            connection.close()
            throw error
        }
    }

    /// Replaces the connections, at most once a second, because the host name may now resolve to another server.
    func renewConnections() {
        let now = TimeSource.continuous.now()
        let old = state.withLock { state -> [RedisConnection] in
            guard now >= state.renewed + .seconds(1) else { return [] }
            state.renewed = now
            return state.shared.compactMap { $0 } + exchange(&state.idle, with: [])
        }
        for connection in old { connection.queue.withLock { $0.isRetired = true } }
    }

    func close(because error: RedisError? = nil) {
        let all = state.withLock { state in
            state.isClosed = true
            return state.shared.compactMap { $0 } + state.idle + state.lent.values
        }
        for connection in all { connection.fail(error ?? .unavailable("\(endpoint) is no longer a primary")) }
    }

    private func acquirePermit(until deadline: MonotonicTime) async throws {
        guard !exclusivePermits.tryAcquire() else { return }
        let isTaken = Locked(false)
        do {
            try await Deadline(expires: deadline).run {
                try await exclusivePermits.acquire()
                isTaken.withLock { $0 = true }
            }
        } catch  where !isTaken.withLock({ $0 }) {
            try Task.checkCancellation()
            throw RedisError(
                .overloaded,
                "all \(dialer.settings.maxExclusiveConnections) exclusive connections to \(endpoint) are in use",
                retry: .after(.seconds(1)))
        } catch {
            // The permit was acquired just as the deadline passed.
        }
    }

    private func giveBack(_ connection: RedisConnection) {
        let isKept = state.withLock { state in
            state.lent[ObjectIdentifier(connection)] = nil
            guard state.idle.count < Self.maxIdle, !state.isClosed else { return false }
            state.idle.append(connection)
            return true
        }
        if !isKept { connection.close() }
    }

    private func dial(_ slot: Int) async -> Result<RedisConnection, any Error> {
        do {
            let (connection, greeting) = try await dialer.connect(to: endpoint, until: dialer.deadline)
            keep(connection) { ($0.shared[slot], $0.dials[slot], $0.isCluster) = (connection, nil, greeting.isCluster) }
            return .success(connection)
        } catch {
            let failure = (error as? RedisError).map { ($0, TimeSource.continuous.now() + .milliseconds(50)) }
            state.withLock { ($0.shared[slot], $0.dials[slot], $0.lastFailure) = (nil, nil, failure) }
            return .failure(error)
        }
    }

    /// Closes the connection if the node was closed meanwhile.
    private func keep(_ connection: RedisConnection, _ change: (inout State) -> Void) {
        let isClosed = state.withLock { state in
            change(&state)
            return state.isClosed
        }
        if isClosed { connection.close() }
    }
}
