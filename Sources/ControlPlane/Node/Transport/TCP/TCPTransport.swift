import ApusChannels
import ApusHTTP
import ApusNet
import ApusObservability
import ApusPrimitives
public import ApusRaft
public import Logging
public import NIOCore
import NIOPosix

/// Connects nodes over TCP, with separate connections in each direction for messages, peer calls and snapshots.
///
/// The handshake names the cluster, both nodes and the protocol version, and a mismatch is rejected with a reason.
/// Every frame has a checksum. A lost connection drops what was in flight, and is reopened with exponential backoff.
///
/// Without `TCPTransportSettings.tls`, it listens only on the loopback, and admits only the nodes of its own Unix user.
/// These use TLS with the secret in `~/.local/state/apus/raft.secret`, which the first of them creates.
public final class TCPTransport: NodeTransport {
    let cluster: String
    let settings: TCPTransportSettings
    private let addresses: [(host: String, port: Int)]
    private let advertised: String?
    private let logger: Logger
    private let about: Introduction?
    private let bound = Signal<Member>()
    private let hub = Locked<NIOLoopBound<TCPHub>?>(nil)

    /// Describes this cluster to a node that calls `TCPTransport.inquire` in order to join it. The closure runs on the
    /// event loop, and must pass at most `maximumFrameBytes` bytes to `reply`.
    public typealias Introduction = @Sendable (_ reply: @escaping @Sendable ([UInt8]) -> Void) -> Void

    /// - Parameters:
    ///   - address: Where to listen, as `host:port` or `[host]:port`. Port 0 picks a free port.
    ///   - others: Further addresses to listen on.
    ///   - advertised: The address that peers should connect to, if it differs from `address`.
    ///   - cluster: A name that is unique to this cluster.
    ///   - about: Describes the cluster to nodes that call `TCPTransport.inquire`. If nil, they are rejected.
    /// - Throws: `NodeError` `.invalidRequest` for a malformed address, for one beyond the loopback without
    ///   mutual TLS, and for TLS that requires no certificate of peers.
    public init(
        listeningOn address: String, and others: [String] = [], advertised: String? = nil, cluster: String,
        settings: TCPTransportSettings = TCPTransportSettings(), about: Introduction? = nil,
        logger: Logger = Logger(label: "apus.node.tcp")
    ) throws {
        self.about = about
        addresses = try ([address] + others).map(Self.parse)
        // TLS with certificates replaces the user's secret, so then the loopback needs mutual TLS too.
        let open = addresses.first { settings.tls != nil || !SocketAddress.isLoopback($0.host) }
        if let open, !settings.verifiesPeers, !settings.admitsUnverifiedPeers {
            throw NodeError(
                .invalidRequest,
                "on \(open.host), anybody could connect as a peer: set TCPTransportSettings.tls, with a "
                    + "certificateVerification that requires a certificate")
        }
        self.advertised = advertised
        self.cluster = cluster
        self.settings = settings
        self.logger = logger.lateBound
    }

    /// The advertised address if one was given, or else the first listening address. Waits until the transport listens.
    ///
    /// - Throws: The error of `start`, if it failed.
    public var boundAddress: String {
        get async throws { try await bound.value.address }
    }

    public func start(
        as id: NodeID, on eventLoop: any EventLoop, _ events: @escaping @Sendable (NodeTransportEvent) -> Void
    ) async throws {
        do {
            let tls = try TCPTransportTLS.Contexts(settings)
            let hub = try await eventLoop.submit {
                NIOLoopBound(
                    TCPHub(
                        id: id, cluster: self.cluster, settings: self.settings, tls: tls, about: self.about,
                        eventLoop: eventLoop, logger: self.logger, events: events), eventLoop: eventLoop)
            }.get()
            let servers = try await listen(on: eventLoop, hub, tls)
            let (host, port) = addresses[0]
            let address =
                advertised
                ?? "\(HostPort.bracketed(host)):\(servers[0].localAddress?.port ?? port)"
            try await eventLoop.submit { hub.value.listening(servers, address: address) }.get()
            self.hub.withLock { $0 = hub }
            bound.send(Member(id, at: address))
        } catch {
            let names = addresses.map { "\($0.host):\($0.port)" }.joined(separator: ", ")
            let failure = NodeError(.failed, "node \(id) cannot listen on \(names)", cause: error)
            bound.fail(failure)
            throw failure
        }
    }

    private func listen(
        on eventLoop: any EventLoop, _ hub: NIOLoopBound<TCPHub>, _ tls: TCPTransportTLS.Contexts?
    ) async throws -> [any NIOCore.Channel] {
        let bootstrap = Listener.bootstrap(group: eventLoop) { channel in
            if let tls { try channel.pipeline.syncOperations.addHandler(tls.serverHandler()) }
            try channel.pipeline.syncOperations.addHandler(IncomingHandler(hub: hub.value))
        }
        var servers: [any NIOCore.Channel] = []
        do {
            for (host, port) in addresses { servers.append(try await bootstrap.bind(host: host, port: port).get()) }
        } catch {
            for server in servers { try? await server.close() }
            throw error
        }
        return servers
    }

    public func update(peers: [Member], removed: Set<NodeID>) {
        hub.withLock { $0 }?.value.update(peers: peers, removed: removed)
    }

    public func send(_ call: PeerCall) -> Bool {
        hub.withLock { $0 }?.value.send(call) ?? false
    }

    public func send(_ messages: [Message]) {
        hub.withLock { $0 }?.value.send(messages)
    }

    public func stop() async {
        let stopped = hub.withLock { hub in
            defer { hub = nil }
            return hub
        }
        bound.fail(NodeError(.stopped, "the transport has stopped"))
        guard let stopped else { return }
        try? await stopped.eventLoop.flatSubmit { stopped.value.stop() }.get()
    }

    /// The status of the outbound connection for Raft messages to each peer, in ascending order of peer ID.
    public var links: [TCPLinkStatus] {
        get async {
            guard let hub = hub.withLock({ $0 }) else { return [] }
            return (try? await hub.eventLoop.submit { hub.value.status }.get()) ?? []
        }
    }

    static func parse(_ address: String) throws -> (host: String, port: Int) {
        guard let parsed = HostPort(address) else {
            throw NodeError(.invalidRequest, "'\(address)' is not an address of the form host:port")
        }
        return (parsed.host, parsed.port)
    }
}

/// The state of the connection to one peer.
public struct TCPLinkStatus: Hashable, Sendable {
    public let peer: Member
    public let isConnected: Bool
    /// Bytes that wait to be sent.
    public let queuedBytes: Int
    /// The number of messages that were dropped because the connection was not open or its send queue was full.
    public let lost: UInt64
    /// Why the last attempt to connect failed, or the last connection ended.
    public let lastError: String?
}
