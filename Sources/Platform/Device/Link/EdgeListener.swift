import ApusFleet
import ApusPrimitives
import ApusResilience
import NIOCore
import NIOPosix
import NIOSSL

/// Lets the tier below in, at a pace and up to a number.
package final class EdgeListener: Sendable {
    private struct State {
        var pacer: AdmissionPacer
        var sessions: [ObjectIdentifier: (order: Int, session: EdgeSession)] = [:]
        var admitted = 0
        var isClosed = false
    }

    private let credential: EdgeCredential
    private let address: EdgeAddress
    private let maxConnections: Int
    private let tls: NIOSSLContext
    private let state: Locked<State>
    private let bound = Signal<Int>()

    package init(_ credential: EdgeCredential, at address: String, maxConnections: Int, perSecond: Int) throws {
        guard maxConnections > 0, perSecond > 0 else {
            throw EdgeError(.invalid, "the limits on connections must be 1 or more")
        }
        (self.credential, self.address, self.maxConnections) = (credential, try EdgeAddress(address), maxConnections)
        tls = try EdgeWire.tls(credential, isServer: true)
        state = Locked(State(pacer: AdmissionPacer(perSecond: perSecond)))
    }

    package var port: Int { get async throws { try await bound.value } }

    package var count: Int { state.withLock { $0.sessions.count } }

    /// By name. Of two connections of one peer, the older is one whose end has not been noticed yet.
    package var health: [String: NodeHealth] {
        let sessions = state.withLock { Array($0.sessions.values) }
        var found: [String: (order: Int, health: NodeHealth)] = [:]
        for (order, session) in sessions {
            guard let (name, health) = session.report, order > found[name]?.order ?? 0 else { continue }
            found[name] = (order, health)
        }
        return found.mapValues(\.health)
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
            let failure = EdgeError(.unavailable, "cannot listen at \(address): \(EdgeWire.reason(error))")
            bound.fail(failure)
            throw failure
        }
        bound.send(server.localAddress?.port ?? address.port)
        _ = try? await Signal<Void>().value
        try? await server.close()
        let sessions = state.withLock { state in
            state.isClosed = true
            return Array(state.sessions.values)
        }
        for entry in sessions { entry.session.channel.close(promise: nil) }
    }

    /// Nothing is read before a connection's turn, so the handshakes, which are what costs, are paced.
    private func admit(_ channel: any Channel, _ handle: @escaping EdgeSession.Handler) throws {
        let session = EdgeSession(channel)
        let wait: Duration? = state.withLock { state in
            guard !state.isClosed, state.sessions.count < maxConnections,
                let wait = state.pacer.admit(at: TimeSource.continuous.now())
            else { return nil }
            state.admitted += 1
            state.sessions[ObjectIdentifier(session)] = (state.admitted, session)
            return wait
        }
        guard let wait else { return channel.close(promise: nil) }
        channel.closeFuture.whenComplete { _ in self.state.withLock { $0.sessions[ObjectIdentifier(session)] = nil } }
        session.expect(within: EdgeLink.patience * 2)
        try channel.pipeline.syncOperations.addHandlers(
            NIOSSLServerHandler(context: tls),
            EdgeWire(received: { session.receive($0, $1, as: self.credential, handle) }, failed: { _ in }))
        channel.eventLoop.scheduleTask(in: TimeAmount(wait)) {
            try channel.syncOptions?.setOption(.autoRead, value: true)
        }
    }
}
