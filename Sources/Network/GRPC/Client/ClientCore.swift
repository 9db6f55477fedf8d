import ApusPlacement
import ApusPrimitives
import ApusResilience
import NIOCore
import NIOSSL

/// Manages a client's connections, and assigns calls to them.
final class ClientCore: Sendable {
    let settings: GRPCClientSettings
    let sslContext: NIOSSLContext?
    /// An executor that runs tasks on `loop`. With pick-first balancing (the default), the connection is on `loop` too,
    /// so calls from this executor need not switch threads.
    let executor: LoopExecutor
    private let loop: any EventLoop
    private let group: any EventLoopGroup
    private let state: Locked<State>
    /// Whether a balancer other than pick-first is in use, which needs connections to all endpoints.
    private let connectsToAll: Bool

    private struct State {
        var balancer: Balancer
        var backends: [GRPCBackend] = []
        /// `subchannels` and `handles` have one entry for each of `backends`, in the same order.
        var subchannels: [Subchannel] = []
        var handles: [ClientHandle?] = []
        /// All open connections, including those that are draining.
        var open: [ObjectIdentifier: ClientHandle] = [:]
        var waiting: [UInt64: Waiting] = [:]
        var cancelled: Set<UInt64> = []
        var nextWaiting: UInt64 = 0
        var lastFailure: GRPCError?
        var isClosed = false
        var whenEmpty: CheckedContinuation<Void, Never>?
        var budget = RetryThrottle()
        /// A longer keep-alive interval that overrides the configured one after a server has reported too many pings.
        var keepaliveInterval: Duration?
    }

    private struct Waiting {
        let head: GRPCCallHead
        let continuation: CheckedContinuation<ClientHandle, any Error>
    }

    init(settings: GRPCClientSettings, group: any EventLoopGroup) throws {
        self.settings = settings
        self.group = group
        loop = group.next()
        executor = LoopExecutor(loop)
        connectsToAll = settings.table != nil
        state = Locked(State(balancer: Balancer(settings.table, seed: .random(in: 0 ... .max))))
        sslContext = try settings.tls.map { tls in
            var tls = tls
            tls.applicationProtocols = ["h2"]
            return try NIOSSLContext(configuration: tls)
        }
    }

    // MARK: Endpoints

    /// Replaces the backends, unless the new list is empty. Only the connections to removed backends are drained.
    func update(_ backends: [GRPCBackend]) {
        guard !backends.isEmpty else { return }
        let gone = state.withLock { state -> [ClientHandle] in
            guard !state.isClosed, state.backends != backends else { return [] }
            var old: [GRPCEndpoint: Int] = [:]
            for (index, subchannel) in state.subchannels.enumerated() { old[subchannel.endpoint] = index }
            var states: [Balancer.State] = []
            var handles: [ClientHandle?] = []
            var subchannels: [Subchannel] = []
            var kept: Set<Int> = []
            for endpoint in backends.map(\.endpoint) {
                if let known = old[endpoint], kept.insert(known).inserted {
                    subchannels.append(state.subchannels[known])
                    handles.append(state.handles[known])
                    states.append(state.balancer.states[known])
                } else {
                    let own = connectsToAll ? group.next() : loop
                    subchannels.append(Subchannel(endpoint: endpoint, core: self, loop: own))
                    handles.append(nil)
                    states.append(.idle)
                }
            }
            let gone = state.handles.enumerated().compactMap { kept.contains($0.offset) ? nil : $0.element }
            state.balancer.update(backends.map { EndpointTable.Endpoint($0) }, states: states)
            state.backends = backends
            state.handles = handles
            state.subchannels = subchannels
            return gone
        }
        for handle in gone { handle.mailbox.post(.drain) }
        serveWaiting()
    }

    // MARK: Picking

    func pick(for head: GRPCCallHead) throws -> PickedConnection? {
        let (connection, connects) = try state.withLock { state throws -> (PickedConnection?, [Subchannel]) in
            if state.isClosed { throw Self.closed }
            // The balancer picks only connected endpoints, so `handles[index]` is always set.
            guard case .endpoint(let index, let lease) = state.balancer.pick(for: key(of: head), at: now),
                let handle = state.handles[index]
            else { return (nil, []) }
            guard let lease else { return (PickedConnection(handle), []) }
            return (PickedConnection(handle, lease, of: self), state.balancer.toConnect().map { state.subchannels[$0] })
        }
        for subchannel in connects { subchannel.connect() }
        return connection
    }

    func responded(_ lease: EndpointTable.Lease) {
        let now = now
        state.withLock { $0.balancer.responded(lease, at: now) }
    }

    func ended(_ lease: EndpointTable.Lease, _ outcome: Result<HTTP2Headers, GRPCError>, isRecorded: Bool) {
        let now = now
        let result: EndpointTable.Outcome =
            switch outcome {
            case .success: isRecorded ? .ignored : .success
            case .failure(let error): EndpointTable.Outcome(error, after: now - lease.started)
            }
        state.withLock { $0.balancer.ended(lease, result, at: now) }
    }

    private func key(of head: GRPCCallHead) -> Bytes? {
        settings.balancer == .consistentHash ? head.routingKey.map { Bytes($0) } : nil
    }

    /// The current time for the balancer. Pick-first (`!connectsToAll`) ignores the time, so it needs no clock read.
    private var now: MonotonicTime { connectsToAll ? TimeSource.continuous.now() : .zero }

    /// Waits for a ready connection. Unless `head.waitForReady` is set, throws as soon as all endpoints have failed.
    func waitForConnection(for head: GRPCCallHead) async throws -> ClientHandle {
        let id = state.withLock { state in
            state.nextWaiting += 1
            return state.nextWaiting
        }
        // If the task is cancelled just after the continuation is resumed, `onCancel` below still adds `id` to
        // `cancelled`. Remove `id` on return, so that it does not leak.
        defer { state.withLock { _ = $0.cancelled.remove(id) } }
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                let outcome: Result<ClientHandle, any Error>? = state.withLock { state in
                    if state.cancelled.remove(id) != nil { return .failure(CancellationError()) }
                    if state.isClosed { return .failure(Self.closed) }
                    state.waiting[id] = Waiting(head: head, continuation: continuation)
                    return nil
                }
                if let outcome { return continuation.resume(with: outcome) }
                serveWaiting()
            }
        } onCancel: {
            let waiting = state.withLock { state in
                let waiting = state.waiting.removeValue(forKey: id)
                if waiting == nil { state.cancelled.insert(id) }
                return waiting
            }
            waiting?.continuation.resume(throwing: CancellationError())
        }
    }

    /// Resumes each waiting call that can now get a connection or must fail. If calls still wait, starts connecting.
    private func serveWaiting() {
        let (outcomes, connects) = state.withLock {
            state -> ([(Waiting, Result<ClientHandle, any Error>)], [Subchannel]) in
            var outcomes: [(Waiting, Result<ClientHandle, any Error>)] = []
            let now = now
            for (id, waiting) in state.waiting.sorted(by: { $0.key < $1.key }) {
                switch state.balancer.pick(for: key(of: waiting.head), at: now) {
                case .endpoint(let index, let lease):
                    // `pick` has counted this call as in flight. But the call may be cancelled before it starts, and
                    // nothing would then decrement the count. Decrement it now, and let the call run uncounted.
                    if let lease { state.balancer.ended(lease, .ignored, at: now) }
                    guard let handle = state.handles[index] else { continue }
                    state.waiting[id] = nil
                    outcomes.append((waiting, .success(handle)))
                case .fail:
                    guard !waiting.head.waitForReady else { continue }
                    state.waiting[id] = nil
                    let error =
                        state.lastFailure ?? GRPCError(.unavailable, "no server is reachable", reach: .notSent)
                    outcomes.append((waiting, .failure(error)))
                case .wait: break
                }
            }
            guard !state.waiting.isEmpty, !state.isClosed else { return (outcomes, []) }
            return (outcomes, state.balancer.toConnect().map { state.subchannels[$0] })
        }
        for (waiting, outcome) in outcomes { waiting.continuation.resume(with: outcome) }
        for subchannel in connects { subchannel.connect() }
    }

    // MARK: From the subchannels

    /// Records a subchannel's new state. `handle` is set if the subchannel is ready.
    func changed(_ source: Subchannel, _ new: Balancer.State, handle: ClientHandle? = nil, failure: GRPCError? = nil) {
        state.withLock { state in
            guard let index = state.subchannels.firstIndex(where: { $0 === source }) else {
                handle?.mailbox.post(.drain)
                return
            }
            if let failure { state.lastFailure = failure }
            state.handles[index] = handle
            state.balancer.set(index, new)
        }
        serveWaiting()
    }

    func opened(_ handle: ClientHandle) -> Bool {
        state.withLock { state in
            guard !state.isClosed else { return false }
            state.open[ObjectIdentifier(handle)] = handle
            return true
        }
    }

    func closed(_ handle: ClientHandle) {
        let waiting = state.withLock { state -> CheckedContinuation<Void, Never>? in
            state.open[ObjectIdentifier(handle)] = nil
            guard state.open.isEmpty else { return nil }
            defer { state.whenEmpty = nil }
            return state.whenEmpty
        }
        waiting?.resume()
    }

    var keepaliveInterval: Duration? { state.withLock { $0.keepaliveInterval } ?? settings.keepaliveInterval }

    /// Doubles the keep-alive interval of new connections, after a server has complained (gRPC proposal A8).
    func tooManyPings() {
        state.withLock { state in
            state.keepaliveInterval = (state.keepaliveInterval ?? settings.keepaliveInterval).map { $0 * 2 }
        }
    }

    // MARK: Shutdown

    /// Rejects new calls, and lets running ones finish.
    func drain() {
        stop(with: .drain)
    }

    func close() {
        stop(with: .close)
    }

    private func stop(with post: ClientPost) {
        let (waiting, handles) = state.withLock { state in
            state.isClosed = true
            defer { state.waiting = [:] }
            return (state.waiting.sorted { $0.key < $1.key }.map(\.value), Array(state.open.values))
        }
        for waiting in waiting { waiting.continuation.resume(throwing: Self.closed) }
        for handle in handles { handle.mailbox.post(post) }
    }

    /// Waits until the last connection has closed. Only one task may wait.
    func waitUntilEmpty() async {
        await withCheckedContinuation { continuation in
            let isEmpty = state.withLock { state in
                if state.open.isEmpty { return true }
                state.whenEmpty = continuation
                return false
            }
            if isEmpty { continuation.resume() }
        }
    }

    private static let closed = GRPCError(.unavailable, "the client has stopped", reach: .notSent)

    // MARK: Retries

    var mayRetry: Bool { state.withLock { $0.budget.mayRetry } }

    func attemptEnded(isFailure: Bool) {
        state.withLock { state in
            if isFailure { state.budget.failed() } else { state.budget.succeeded() }
        }
    }

    var states: [Balancer.State] { state.withLock { $0.balancer.states } }
}
