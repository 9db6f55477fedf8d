import ApusHTTP
import ApusPlacement
import ApusPrimitives
import ApusResilience
import NIOCore
import NIOSSL

/// Which connections a client has, and which one a call gets.
final class ClientCore: Sendable {
    let settings: GRPCClientSettings
    let sslContext: NIOSSLContext?
    /// Where tasks meet their connection without a hop: with pick-first, the loop of all connections.
    let executor: LoopExecutor
    private let loop: any EventLoop
    private let group: any EventLoopGroup
    private let state: Locked<State>
    /// Calls that go by a table of endpoints need all connections.
    private let connectsToAll: Bool

    private struct State {
        var balancer: Balancer
        var backends: [GRPCBackend] = []
        /// One for each of `backends`, as are `doors`.
        var subchannels: [Subchannel] = []
        var doors: [ClientDoor?] = []
        /// Connections that end their calls, because their server or their list went away, included.
        var open: [ObjectIdentifier: ClientDoor] = [:]
        var waiting: [UInt64: Waiting] = [:]
        var cancelled: Set<UInt64> = []
        var nextWaiting: UInt64 = 0
        var lastFailure: GRPCError?
        var isClosed = false
        var whenEmpty: CheckedContinuation<Void, Never>?
        var budget = RetryThrottle()
        /// Longer than the settings', once a server has found that too often.
        var keepaliveInterval: Duration?
    }

    private struct Waiting {
        let head: GRPCCallHead
        let continuation: CheckedContinuation<ClientDoor, any Error>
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

    /// Connections of endpoints that stay are kept, the others end their calls and go.
    func update(_ backends: [GRPCBackend]) {
        guard !backends.isEmpty else { return }
        let gone = state.withLock { state -> [ClientDoor] in
            guard !state.isClosed, state.backends != backends else { return [] }
            var old: [GRPCEndpoint: Int] = [:]
            for (index, subchannel) in state.subchannels.enumerated() { old[subchannel.endpoint] = index }
            var states: [Balancer.State] = []
            var doors: [ClientDoor?] = []
            var subchannels: [Subchannel] = []
            var kept: Set<Int> = []
            for endpoint in backends.map(\.endpoint) {
                if let known = old[endpoint], kept.insert(known).inserted {
                    subchannels.append(state.subchannels[known])
                    doors.append(state.doors[known])
                    states.append(state.balancer.states[known])
                } else {
                    let own = connectsToAll ? group.next() : loop
                    subchannels.append(Subchannel(endpoint: endpoint, core: self, loop: own))
                    doors.append(nil)
                    states.append(.idle)
                }
            }
            let gone = state.doors.enumerated().compactMap { kept.contains($0.offset) ? nil : $0.element }
            state.balancer.update(backends.map { EndpointTable.Endpoint($0) }, states: states)
            state.backends = backends
            state.doors = doors
            state.subchannels = subchannels
            return gone
        }
        for door in gone { door.mailbox.post(.drain) }
        serveWaiting()
    }

    // MARK: Picking

    /// The connection for a call, if there is one at once.
    func pick(for head: GRPCCallHead) throws -> ClientPlace? {
        let (place, connects) = try state.withLock { state throws -> (ClientPlace?, [Subchannel]) in
            if state.isClosed { throw Self.closed }
            // What is ready has a door.
            guard case .endpoint(let index, let lease) = state.balancer.pick(for: key(of: head), at: now),
                let door = state.doors[index]
            else { return (nil, []) }
            guard let lease else { return (ClientPlace(door), []) }
            return (ClientPlace(door, lease, of: self), state.balancer.toConnect().map { state.subchannels[$0] })
        }
        for subchannel in connects { subchannel.connect() }
        return place
    }

    func responded(_ lease: EndpointTable.Lease) {
        let now = now
        state.withLock { $0.balancer.responded(lease, at: now) }
    }

    func ended(_ lease: EndpointTable.Lease, _ outcome: Result<HTTP2Headers, GRPCError>, isJudged: Bool) {
        let now = now
        let judged: EndpointTable.Outcome =
            switch outcome {
            case .success: isJudged ? .ignored : .success
            case .failure(let error): EndpointTable.Outcome(error, after: now - lease.started)
            }
        state.withLock { $0.balancer.ended(lease, judged, at: now) }
    }

    private func key(of head: GRPCCallHead) -> Bytes? {
        settings.balancer == .consistentHash ? head.routingKey.map { Bytes($0) } : nil
    }

    /// Pick-first does not look at the time.
    private var now: MonotonicTime { connectsToAll ? TimeSource.continuous.now() : .zero }

    /// Waits for a connection; unless the call does, too, throws as soon as no server can be reached.
    func waitForConnection(for head: GRPCCallHead) async throws -> ClientDoor {
        let id = state.withLock { state in
            state.nextWaiting += 1
            return state.nextWaiting
        }
        // A cancellation may come when the wait is over already.
        defer { state.withLock { _ = $0.cancelled.remove(id) } }
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                let outcome: Result<ClientDoor, any Error>? = state.withLock { state in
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

    /// Gives those who wait a connection, or an error, or sees to it that somebody connects.
    private func serveWaiting() {
        let (outcomes, connects) = state.withLock {
            state -> ([(Waiting, Result<ClientDoor, any Error>)], [Subchannel]) in
            var outcomes: [(Waiting, Result<ClientDoor, any Error>)] = []
            let now = now
            for (id, waiting) in state.waiting.sorted(by: { $0.key < $1.key }) {
                switch state.balancer.pick(for: key(of: waiting.head), at: now) {
                case .endpoint(let index, let lease):
                    // Whoever waited may be gone, so the table does not wait for the end of the call.
                    if let lease { state.balancer.ended(lease, .ignored, at: now) }
                    guard let door = state.doors[index] else { continue }
                    state.waiting[id] = nil
                    outcomes.append((waiting, .success(door)))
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

    /// A subchannel's state has changed; `door` of one that is ready.
    func changed(_ subchannel: Subchannel, _ new: Balancer.State, door: ClientDoor? = nil, failure: GRPCError? = nil) {
        state.withLock { state in
            guard let index = state.subchannels.firstIndex(where: { $0 === subchannel }) else {
                door?.mailbox.post(.drain)
                return
            }
            if let failure { state.lastFailure = failure }
            state.doors[index] = door
            state.balancer.set(index, new)
        }
        serveWaiting()
    }

    /// False when the client has stopped.
    func opened(_ door: ClientDoor) -> Bool {
        state.withLock { state in
            guard !state.isClosed else { return false }
            state.open[ObjectIdentifier(door)] = door
            return true
        }
    }

    func closed(_ door: ClientDoor) {
        let waiting = state.withLock { state -> CheckedContinuation<Void, Never>? in
            state.open[ObjectIdentifier(door)] = nil
            guard state.open.isEmpty else { return nil }
            defer { state.whenEmpty = nil }
            return state.whenEmpty
        }
        waiting?.resume()
    }

    /// How long a server may be silent on the next connection before it is pinged.
    var keepaliveInterval: Duration? { state.withLock { $0.keepaliveInterval } ?? settings.keepaliveInterval }

    /// A server was pinged too often: new connections wait twice as long (gRPC's proposal A8).
    func tooManyPings() {
        state.withLock { state in
            state.keepaliveInterval = (state.keepaliveInterval ?? settings.keepaliveInterval).map { $0 * 2 }
        }
    }

    // MARK: The end

    /// Takes no more calls, and lets those under way end.
    func drain() {
        stop(with: .drain)
    }

    func close() {
        stop(with: .close)
    }

    private func stop(with post: ClientPost) {
        let (waiting, doors) = state.withLock { state in
            state.isClosed = true
            defer { state.waiting = [:] }
            return (state.waiting.sorted { $0.key < $1.key }.map(\.value), Array(state.open.values))
        }
        for waiting in waiting { waiting.continuation.resume(throwing: Self.closed) }
        for door in doors { door.mailbox.post(post) }
    }

    /// Waits until the last connection is gone. One task waits.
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

    /// What each endpoint's connection does now, in the order of the list.
    var states: [Balancer.State] { state.withLock { $0.balancer.states } }
}
