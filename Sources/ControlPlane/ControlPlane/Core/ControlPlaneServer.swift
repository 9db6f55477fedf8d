import ApusChannels
import ApusNode
import ApusObservability
import ApusRaft
import ApusRuntime
public import Logging
public import NIOCore
import NIOPosix
public import ServiceLifecycle

/// A member of a control plane: replicates keys, leases, users and members, and serves them with the etcd v3 API.
///
///     var settings = ControlPlaneSettings(dataFolder: "default.etcd")
///     try await ControlPlaneServer(settings).run()
public final class ControlPlaneServer: Service {
    let settings: ControlPlaneSettings
    let logger: Logger
    private let signer: TokenSigner?
    let clientURLs: [ServiceURL]
    private let peerURLs: [ServiceURL]
    let metricsURLs: [ServiceURL]
    private let founded = Signal<LocalMember>()
    let listening = Signal<SocketAddress>()
    let joined = Signal<Void>()

    /// - Throws: `ControlPlaneError` `.badSettings` if a setting is invalid.
    public init(
        _ settings: ControlPlaneSettings, logger: Logger = Logger(label: "apus.control-plane")
    ) throws(ControlPlaneError) {
        try settings.check()
        self.settings = settings
        self.logger = logger.lateBound
        signer = try settings.signedTokens.map { tokens throws(ControlPlaneError) in try TokenSigner(tokens) }
        clientURLs = try settings.listenClientURLs.map { url throws(ControlPlaneError) in try ServiceURL(url) }
        metricsURLs = try settings.listenMetricsURLs.map { url throws(ControlPlaneError) in try ServiceURL(url) }
        peerURLs = try settings.listenPeerURLs.map { url throws(ControlPlaneError) in try ServiceURL(url) }
    }

    /// The address of the first client URL. Waits until the server listens on it.
    ///
    /// - Throws: the error that prevented listening, or `CancellationError`.
    public var clientAddress: SocketAddress {
        get async throws { try await listening.value }
    }

    /// Waits until the cluster has a leader and has recorded this member's name and client URLs. Until then, client
    /// requests are held back, but HTTP health probes are served.
    ///
    /// - Throws: the error that prevented joining, or `CancellationError`.
    public func waitUntilJoined() async throws { try await joined.value }

    /// A liveness check: returns once the Raft node's event loop responds, even if the cluster has no quorum.
    package func pulse() async throws { _ = try await member.node.status }

    /// The local member. Reading this property waits until `run` has created the Raft node.
    var member: LocalMember {
        get async throws { try await founded.value }
    }

    /// Serves until graceful shutdown, which ends calls, hands leadership over, and stops the node. Call it once.
    ///
    /// - Throws: `ControlPlaneError`, `NodeError`; the error that prevented listening.
    public func run() async throws {
        do {
            try await serve()
        } catch {
            founded.fail(error)
            listening.fail(error)
            joined.fail(error)
            throw error
        }
        let stopped = NodeError(.stopped, "the server has stopped")
        founded.fail(stopped)
        listening.fail(stopped)
        joined.fail(stopped)
    }

    private func serve() async throws {
        let plan = try await ClusterPlan.make(settings, logger: logger)
        let host = ClusterHost(plan)
        let storage = try await MeasuredStorage(open(folder: "\(settings.dataFolder)/\(DataFolder.logName)"))
        try DataFolder(path: settings.dataFolder).recordParts()
        let tokens = AuthTokens(ttl: settings.authTokenTTL, signer: signer)
        let machine = ControlMachine(
            cluster: plan.founders, tokens: tokens, quota: QuotaMonitor(quotaBytes: settings.effectiveQuotaBytes),
            minimumLeaseTTLSeconds: settings.minimumLeaseTTLSeconds)
        let eventLoop = MultiThreadedEventLoopGroup.singleton.next()
        let observer = MemberObserver(
            watches: WatchHub(eventLoop: eventLoop, identity: plan.identity, settings: settings),
            leases: LeaseManager(notices: machine.leaseNotices, logger: logger), memberID: plan.identity.memberID)
        let node = ReplicatedNode(
            NodeID(plan.identity.memberID), machine: machine, beginning: plan.beginning,
            storage: storage, transport: MeasuredTransport(try transport(plan, host)), settings: nodeSettings,
            observer: observer,
            eventLoop: eventLoop, logger: logger)
        observer.attach(node)
        host.attach(node, observer, recovered: storage.recovered.hardState.commitIndex)
        let member = LocalMember(
            node: node, observer: observer, settings: settings, identity: plan.identity, tokens: tokens,
            storage: storage,
            logger: logger)
        founded.send(member)
        let all: [any Service] = [node] + services(of: member, observer.watches, observer.leases)
        try await ServiceGroup(configuration: .init(services: all.named, logger: logger)).run()
    }

    private func open(folder: String) async throws -> DiskStorage {
        try await NIOThreadPool.singleton.runIfActive {
            try DiskStorage.open(folder: folder)
        }
    }

    private func transport(_ plan: ClusterPlan, _ host: ClusterHost) throws -> any NodeTransport {
        // Even a single-member cluster listens for peers, because members may be added later.
        try TCPTransport(
            listeningOn: peerURLs[0].listeningAuthority(beside: peerURLs),
            and: peerURLs.dropFirst().map { $0.listeningAuthority(beside: peerURLs) },
            advertised: plan.advertisedPeer, cluster: plan.identity.clusterID.hex, settings: settings.peerConnections,
            about: { host.introduce($0) }, logger: logger)
    }

    private var nodeSettings: NodeSettings {
        var node = NodeSettings()
        node.ticks = .every(settings.heartbeatInterval)
        node.raft.electionTicks = settings.electionTicks
        node.timeoutTicks = max(1, Int(settings.requestTimeout / settings.heartbeatInterval))
        node.maximumCommandBytes = settings.maxRequestBytes + 1 << 16
        node.snapshotAfterBytes = settings.snapshotBytes
        return node
    }
}
