package import ApusFleet
import ApusPSK
import ApusPrimitives
import ApusResilience
import NIOCore
import NIOPosix
import NIOSSL

/// Accepts connections from the tier below, with a rate limit and a limit on the number of authenticated ones.
package final class EdgeListener: Sendable {
    private struct State {
        var pacer: AdmissionPacer
        var sessions: LinkAdmission<EdgeSession>
        var isClosed = false
        var revocations: RevocationList = RevocationList()
        var isSuspended: Bool = false
    }

    /// A rejected peer stays connected for this long, so that an operator who revokes itself still gets the response.
    private static let closeDelay: Duration = .seconds(1)

    /// Unauthenticated connections are capped at this many seconds of admissions: the queue plus a slow handshake.
    private static let handshakeSeconds = 20
    private static let minUnauthenticated = 512

    private let credential: EdgeCredential
    private let address: EdgeAddress
    private let tls: NIOSSLContext
    private let state: Locked<State>
    private let bound = Signal<Int>()

    /// - Parameter maxFiles: the files for all connections, of which the unauthenticated ones get at most a quarter.
    package init(_ credential: EdgeCredential, at address: String, maxConnections: Int, maxFiles: Int, perSecond: Int)
        throws
    {
        guard maxConnections > 0, perSecond > 0 else {
            throw EdgeError(.invalid, "the connection limit and the admission rate must be at least 1")
        }
        (self.credential, self.address) = (credential, try EdgeAddress(address))
        tls = try EdgeWire.tls(credential, isServer: true)
        let handshakes = min(perSecond, maxConnections / Self.handshakeSeconds) * Self.handshakeSeconds
        let unauthenticated: Int = min(max(Self.minUnauthenticated, handshakes), maxFiles / 4)
        let sessions = LinkAdmission<EdgeSession>(
            maxAuthenticated: min(maxConnections, maxFiles - unauthenticated), maxUnauthenticated: unauthenticated)
        state = Locked(State(pacer: AdmissionPacer(perSecond: perSecond), sessions: sessions))
    }

    package var port: Int { get async throws { try await bound.value } }

    package var count: Int { state.withLock { $0.sessions.authenticated.count } }

    /// The health of each peer by name. If a peer has two connections, the older one is dead but not closed yet.
    package var health: [String: NodeHealth] {
        let sessions = state.withLock { Array($0.sessions.authenticated) }
        var found: [String: (order: Int, health: NodeHealth)] = [:]
        for (order, session) in sessions {
            guard let (name, health) = session.report, order > found[name]?.order ?? 0 else { continue }
            found[name] = (order, health)
        }
        return found.mapValues(\.health)
    }

    /// Rejects all further calls and connections of the peers that `revocations` lists.
    package func enforce(_ revocations: RevocationList) {
        state.withLock { $0.revocations = revocations }
        closeRejected()
    }

    /// Rejects all peers while the listener's own credential is revoked, so that they move to another node.
    func setSuspended(_ isSuspended: Bool) {
        if state.withLock({ exchange(&$0.isSuspended, with: isSuspended) }) != isSuspended { closeRejected() }
    }

    private func check(_ peer: EdgeCredential) throws {
        let (revocations, isSuspended) = state.withLock { ($0.revocations, $0.isSuspended) }
        try revocations.check(peer.description, serial: peer.serial)
        if isSuspended { throw EdgeError(.unavailable, "\(credential) is out of service: its credential is revoked") }
    }

    private func closeRejected() {
        for session in state.withLock({ Array($0.sessions.authenticated.values) }) {
            if let peer = session.peer, (try? check(peer)) == nil { session.expect(within: Self.closeDelay) }
        }
    }

    /// Serves until it is cancelled.
    package func run(_ handle: @escaping EdgeSession.Handler) async throws {
        let server: any Channel
        do {
            server = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .serverChannelOption(.socketOption(.so_reuseaddr), value: 1).serverChannelOption(.backlog, value: 4096)
                .childChannelOption(.autoRead, value: false).childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
                .childChannelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture { try self.admit(channel, handle) }
                }
                .bind(host: address.host, port: address.port).get()
        } catch {
            let failure = EdgeError(.unavailable, "cannot listen at \(address): \(ErrorText.reason(error))")
            bound.fail(failure)
            throw failure
        }
        bound.send(server.localAddress?.port ?? address.port)
        _ = try? await Signal<Void>().value
        try? await server.close()
        let sessions = state.withLock { state in
            state.isClosed = true
            return state.sessions.connections
        }
        for session in sessions { session.channel.close(promise: nil) }
    }

    /// Reads nothing from a connection until its admission time, which paces the expensive TLS handshakes.
    private func admit(_ channel: any Channel, _ handle: @escaping EdgeSession.Handler) throws {
        let session = EdgeSession(channel)
        let source = channel.remoteAddress?.ipAddress ?? ""
        let admission: (wait: Duration, id: Int, evicted: EdgeSession?)? = state.withLock { state in
            guard !state.isClosed, state.sessions.authenticated.count < state.sessions.maxAuthenticated,
                let wait = state.pacer.admit(at: TimeSource.continuous.now())
            else { return nil }
            let (id, evicted) = state.sessions.admit(session, from: source)
            return (wait, id, evicted)
        }
        guard let (wait, id, evicted) = admission else { return channel.close(promise: nil) }
        evicted?.channel.close(promise: nil)
        channel.closeFuture.whenComplete { _ in self.state.withLock { $0.sessions.remove(id, from: source) } }
        let authorize: @Sendable (EdgeCredential) throws -> Void = { peer in
            try self.check(peer)
            guard self.state.withLock({ $0.sessions.authenticate(id, from: source) }) else {
                throw EdgeError(.unavailable, "the connection limit is reached")
            }
        }
        let checked: EdgeSession.Handler = { session, peer, call, request in
            try self.check(peer)
            return try await handle(session, peer, call, request)
        }
        session.expect(within: EdgeLink.callTimeout * 2)
        try channel.pipeline.syncOperations.addHandlers(
            NIOSSLServerHandler(context: tls),
            EdgeWire(
                received: { session.receive($0, $1, as: self.credential, authorize: authorize, checked) },
                failed: { _ in }
            ))
        channel.eventLoop.scheduleTask(in: TimeAmount(wait)) {
            try channel.syncOptions?.setOption(.autoRead, value: true)
        }
    }
}
