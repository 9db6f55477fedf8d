import ApusNode
import ApusPrimitives
public import NIOSSL

/// Settings of a control-plane node: etcd's flags, with etcd's defaults.
public struct ControlPlaneSettings: Sendable {
    /// Name and peer URL of a member of the initial cluster. A member with several peer URLs is listed several times.
    public struct InitialMember: Hashable, Sendable {
        public var name: String
        public var peerURL: String

        package init(name: String, peerURL: String) {
            self.name = name
            self.peerURL = peerURL
        }
    }

    public enum AutoCompaction: Hashable, Sendable {
        case off
        /// Keeps the history that is newer than this duration, and discards older revisions.
        case periodic(Duration)
        /// Keeps this many revisions.
        case revision(Int64)
    }

    /// This member's name, which must be unique in `initialCluster`.
    public var name = "default"
    /// The data directory, which is created if it is missing. Only one process can use it at a time.
    public var dataFolder: String
    /// The `--wal-dir` of the etcd member that this one replaces, if any. A new member refuses to start while that
    /// directory still has `.wal` files, because etcd's data have then probably not been migrated.
    public var formerLogFolder: String?
    /// A string that is hashed into the member and cluster IDs, to distinguish clusters with the same peer URLs.
    public var clusterToken = "etcd-cluster"
    /// The members of a new cluster, including this node. It is ignored if the data directory already has a member. An
    /// empty list makes this node the only member, with `initialAdvertisePeerURLs` as its peer URLs.
    public var initialCluster: [InitialMember] = []
    /// Whether to create a cluster. To join an existing one, set it to false and list all members in `initialCluster`.
    public var isNew = true

    public var listenClientURLs = ["http://localhost:2379"]
    public var advertiseClientURLs = ["http://localhost:2379"]
    public var listenPeerURLs = ["http://localhost:2380"]
    public var initialAdvertisePeerURLs = ["http://localhost:2380"]
    /// Extra URLs that serve only `/health`, `/livez`, `/readyz`, `/metrics` and `/version`; https uses `clientTLS`.
    public var listenMetricsURLs: [String] = []

    /// Whether `/metrics` has a latency histogram for each method.
    public var measuresCalls = false
    /// Whether the client URLs also serve the gRPC API as JSON over HTTP, like etcd's `--enable-grpc-gateway`.
    public var servesGateway = true

    /// The minimum time between a client's HTTP/2 pings. A client that pings more often is disconnected.
    public var minimumPingInterval = Duration.seconds(5)
    /// A client is pinged after this time without traffic; `.zero` for never.
    public var keepaliveInterval = Duration.seconds(7_200)
    /// A client that does not respond to a ping within this time is disconnected.
    public var keepaliveTimeout = Duration.seconds(20)

    /// The origins whose web pages may call the HTTP endpoints; "*" allows all. Other cross-site requests get 403.
    public var corsOrigins: [String] = []
    /// The Host headers allowed in HTTP requests without TLS. A non-empty list rejects all others; "*" allows all.
    ///
    /// With an empty list, only a check against DNS rebinding applies: a request to a loopback address gets 403 if its
    /// Host is an internet domain. Names in `advertiseClientURLs` or in the environment variable `APUS_ALLOWED_HOSTS`
    /// are exempt from that check.
    public var allowedHosts: [String] = []

    /// The time between the Raft leader's heartbeats. It must be at least 1 ms, and the same on all members.
    public var heartbeatInterval = Duration.milliseconds(100)
    /// How long a follower waits for the leader before it starts an election.
    /// It must be at least five times `heartbeatInterval`, and at most 50 s.
    public var electionTimeout = Duration.milliseconds(1_000)

    /// The data size above which writes fail with the NOSPACE alarm. Zero means 2 GiB; negative means no quota.
    public var quotaBytes: Int64 = 2 << 30
    /// Maximum number of operations in a transaction, at least 1.
    public var maxTxnOperations = 128
    /// Maximum size of a request, in bytes: 1.5 MiB by default.
    public var maxRequestBytes = 1_536 * 1_024
    /// The number of bytes by which the Raft log must grow before the next snapshot is taken. After a large snapshot,
    /// the threshold rises to a quarter of the snapshot's size, up to 256 MiB.
    public var snapshotBytes = 64 << 20
    public var autoCompaction = AutoCompaction.off
    /// Maximum number of concurrent streams (watches, keep-alives) and calls on a connection.
    public var maxConcurrentStreams = 4_096
    /// Maximum number of client connections on each listener.
    public var maxConnections = 20_000
    /// Memory limit for incomplete requests and unread responses of all clients, in bytes.
    public var maxHeldBytes = 512 << 20
    /// Time between progress notifications for watches that request them, plus up to 10 % jitter.
    public var watchProgressInterval = Duration.seconds(600)

    /// The TLS configuration for client connections. It is required if a client URL uses https.
    public var clientTLS: TLSConfiguration?
    /// The TLS configuration for connections between members, which https peer URLs require.
    public var peerTLS: TLSConfiguration?
    /// Decides whether to accept a client certificate that `clientTLS` trusts. Nil accepts all of them.
    public var acceptsClient: (@Sendable (NIOSSLCertificate) -> Bool)?
    /// Decides whether to accept a peer certificate that `peerTLS` trusts, on both incoming and outgoing connections.
    /// Nil accepts every trusted certificate.
    public var acceptsPeer: (@Sendable (NIOSSLCertificate) -> Bool)?
    /// The idle time after which a stored token expires. Signed tokens use `SignedTokens.ttl` instead.
    public var authTokenTTL = Duration.seconds(300)
    /// The settings for signed tokens (JWT). If nil, tokens are random and the members store them.
    public var signedTokens: SignedTokens?
    /// The bcrypt cost for hashing passwords, from 4 to 31. Each increment doubles the time that a hash takes.
    public var bcryptCost = 10
    /// Whether to authenticate clients by their TLS certificate, whose common name is taken as the user name.
    public var clientCertAuth = false
    /// Whether to reject membership changes that could cause the cluster to lose its quorum.
    public var strictReconfigurationCheck = true
    /// The time between checks that all members' data have the same hash; `.zero` disables the checks.
    public var corruptCheckTime = Duration.zero

    public init(dataFolder: String) {
        self.dataFolder = dataFolder
    }
}

extension ControlPlaneSettings {
    var requestTimeout: Duration { .seconds(5) + electionTimeout * 2 }

    /// The shortest lease TTL: 1.5 election timeouts, rounded up to seconds, so that a lease survives an election.
    var minimumLeaseTTLSeconds: Int64 {
        max(1, (electionTimeout.milliseconds * 3 / 2 + 999) / 1_000)
    }

    /// The storage quota in bytes, with the default applied; nil if there is no quota.
    var effectiveQuotaBytes: Int64? { quotaBytes == 0 ? 2 << 30 : quotaBytes < 0 ? nil : quotaBytes }

    /// The settings for connections between members, which use TLS if the first of `listenPeerURLs` does.
    var peerConnections: TCPTransportSettings {
        var tcp = TCPTransportSettings()
        tcp.admitsUnverifiedPeers = true
        if let url = listenPeerURLs.first.flatMap({ try? ServiceURL($0) }), url.scheme.isSecure {
            tcp.tls = peerTLS.map { TCPTransportTLS($0) }
            tcp.tls?.accepts = acceptsPeer
        }
        return tcp
    }

    var electionTicks: Int { max(2, Int((electionTimeout / heartbeatInterval).rounded(.down))) }

    func check() throws(ControlPlaneError) {
        guard !name.isEmpty else { throw .badSettings("the member's name is empty") }
        guard !dataFolder.isEmpty else { throw .badSettings("the data directory is not set") }
        guard heartbeatInterval >= .milliseconds(1) else {
            throw .badSettings("--heartbeat-interval must be >0 (set to \(heartbeatInterval.milliseconds)ms)")
        }
        guard electionTimeout >= heartbeatInterval * 5 else {
            throw .badSettings(
                "--election-timeout[\(electionTimeout.milliseconds)ms] should be at least as 5 times as "
                    + "--heartbeat-interval[\(heartbeatInterval.milliseconds)ms]")
        }
        guard electionTimeout <= .seconds(50) else {
            throw .badSettings(
                "--election-timeout[\(electionTimeout.milliseconds)ms] is too long, and should be set less than 50000ms"
            )
        }
        guard maxTxnOperations >= 1, maxRequestBytes >= 1 else {
            throw .badSettings("--max-txn-ops and --max-request-bytes must be at least 1")
        }
        let clients = try urls(listenClientURLs, "--listen-client-urls", mustListen: true)
        let peers = try urls(listenPeerURLs, "--listen-peer-urls", mustListen: true)
        _ = try urls(advertiseClientURLs, "--advertise-client-urls")
        _ = try urls(initialAdvertisePeerURLs, "--initial-advertise-peer-urls")
        for metrics in try listenMetricsURLs.map({ url throws(ControlPlaneError) in try ServiceURL(url) }) {
            try Self.checkListens(metrics, "--listen-metrics-urls")
        }
        if clientTLS == nil, let url = clients.first(where: { $0.scheme.isSecure }) {
            throw .badSettings("\(url) needs a certificate: --cert-file and --key-file")
        }
        if peerTLS == nil, let url = peers.first(where: { $0.scheme.isSecure }) {
            throw .badSettings("\(url) needs a certificate: --peer-cert-file and --peer-key-file")
        }
    }

    private func urls(
        _ texts: [String], _ flag: String, mustListen: Bool = false
    ) throws(ControlPlaneError) -> [ServiceURL] {
        guard !texts.isEmpty else { throw .badSettings("\(flag) is empty") }
        var urls: [ServiceURL] = []
        for text in texts { urls.append(try ServiceURL(text)) }
        if mustListen {
            for url in urls { try Self.checkListens(url, flag) }
        }
        return urls
    }

    /// Checks that the host of a URL to listen on is an IP address or `localhost`. Like etcd, it rejects other host
    /// names, because the addresses that they resolve to can change.
    private static func checkListens(_ url: ServiceURL, _ flag: String) throws(ControlPlaneError) {
        if url.isUnix || url.host.lowercased() == "localhost" || url.host.isEmpty { return }
        let isAddress =
            url.host.contains(":")
            || url.host.split(separator: ".").count == 4
                && url.host.utf8.allSatisfy { (48...57).contains($0) || $0 == UInt8(ascii: ".") }
        guard isAddress else { throw .badSettings("expected IP in URL for binding (\(url)): \(flag)") }
    }
}
