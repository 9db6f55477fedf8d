import ApusPrimitives
import Foundation

/// A real RabbitMQ node on free ports, in a directory of its own; both end with this value or this process.
public final class RabbitServer: Sendable {
    public enum Release: Sendable {
        /// Debian's 3.10.
        case oldest
        /// conda-forge's 4.2, which is set to deny the deprecated features that 4.3 denies by default.
        case newest
    }

    /// A shared node, for tests that do not disrupt it, or that restore it afterwards.
    public static func shared() async throws -> RabbitServer { try await first.value }

    private static let first = Task { try await RabbitServer(.oldest) }
    private static let deniedFeatures = [
        "amqp_address_v1", "amqp_filter_set_bug", "global_qos", "queue_master_locator", "ram_node_type",
        "transient_nonexcl_queues",
    ]

    public let port: Int
    public let tlsPort: Int
    public let folder = "/tmp/apus-\(UUID().uuidString)"
    private let programs: String
    /// The first node of the cluster, whose `epmd` and cookie all nodes share.
    private let seed: RabbitServer?
    private let epmdPort: Int
    private let environment: [String]
    private let life = Pipe()
    private let program = Locked<BackgroundProgram?>(nil)

    public var url: String { Self.url(of: [self]) }
    /// The certificate of `tlsPort`, for the name `localhost`. It is also the authority for client certificates.
    public var certificate: String { folder + "/cert.pem" }

    /// Returns a URL that lists all of `nodes`.
    public static func url(of nodes: [RabbitServer]) -> String {
        "amqp://guest:guest@" + nodes.map { "127.0.0.1:\($0.port)" }.joined(separator: ",")
    }

    /// - Parameter seed: the first node of a running cluster that this one joins.
    public init(_ release: Release, joining seed: RabbitServer? = nil) async throws {
        let ports = try await freePorts(4)
        (port, tlsPort, epmdPort, self.seed) = (ports[0], ports[1], seed?.epmdPort ?? ports[2], seed)
        // The wrappers on the `PATH` would switch to the system's user and directory.
        if release == .oldest {
            programs = "/usr/lib/rabbitmq/bin"
        } else {
            let bin = URL(filePath: try CondaProgram.path("erl", in: "rabbitmq")).deletingLastPathComponent().path
            programs = "\(bin)/../lib/rabbitmq/sbin:\(bin)"
        }
        let erlang =
            "+S 1 +sbwt none +sbwtdcpu none +sbwtdio none +stbt u -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}"
        environment =
            [
                "HOME=\(seed?.folder ?? folder)", "LC_ALL=C.UTF-8", "ERL_EPMD_PORT=\(epmdPort)",
                "ERL_EPMD_ADDRESS=127.0.0.1",
            ]
            + [
                "NODENAME=rabbit\(port)@localhost", "DIST_PORT=\(ports[3])", "MNESIA_BASE=\(folder)/data",
                "LOG_BASE=\(folder)", "LOGS=-",
                "CONFIG_FILE=\(folder)/rabbitmq.conf", "CONF_ENV_FILE=\(folder)/none",
                "ADVANCED_CONFIG_FILE=\(folder)/advanced.config",
                "ENABLED_PLUGINS_FILE=\(folder)/plugins", "PID_FILE=\(folder)/pid",
                "SERVER_ADDITIONAL_ERL_ARGS=\(erlang)",
                "CTL_ERL_ARGS=\(erlang)",
            ].map { "RABBITMQ_" + $0 }
        let sweep = "\(seed == nil ? "epmd &" : "") cat; kill -9 $! $(cat pid) || :; sleep 1; rm -rf \(folder)"
        let sweeper = ForeignProgram(words("exec >/dev/null 2>&1; \(sweep)")).process()
        sweeper.standardInput = life
        try sweeper.start()
        // The listener for the replication of streams has no setting for its address.
        let files = """
            cat > rabbitmq.conf; echo '[rabbitmq_auth_mechanism_ssl].' > plugins
            echo '[{kernel, [{inet_default_listen_options, [{bind_to_device, <<"lo">>}]}]}].' > advanced.config
            openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=localhost
            """
        try await ForeignProgram(words(files)).run(input: settings(of: release))
        try await start()
    }

    deinit { try? life.fileHandleForWriting.close() }

    public var isRunning: Bool { program.withLock { $0?.isRunning ?? false } }

    public func start() async throws {
        let started = try BackgroundProgram(words("exec rabbitmq-server"))
        program.withLock { $0 = started }
        try await eventually(within: .seconds(300)) {
            !started.isRunning || started.output.range(of: "startup complete") != nil
        }
        try await started.wait(for: "startup complete")
    }

    /// Such as "STOP" and "CONT".
    public func signal(_ name: String) async throws {
        try await ForeignProgram(words("kill -\(name) $(cat pid)")).run()
    }

    /// `kill -9`.
    public func kill() async throws {
        try await ForeignProgram(words("kill -KILL $(cat pid); rm -f pid")).run()
        try await program.withLock { $0 }?.end(0)
    }

    /// Runs `rabbitmqctl`.
    @discardableResult
    public func control(_ arguments: String) async throws -> String {
        try await ForeignProgram(words("exec rabbitmqctl -q \(arguments)")).run()
    }

    /// Runs Python with pika's `channel` on this node.
    @discardableResult
    public func pika(_ script: String) async throws -> String {
        let connect = """
            import pika
            connection = pika.BlockingConnection(pika.URLParameters("\(url)"))
            channel = connection.channel()
            """
        return try await ForeignProgram(["timeout", "120", "python3", "-"])
            .run(input: "\(connect)\n\(script)\nconnection.close()")
    }

    private func settings(of release: Release) -> String {
        var lines = [
            "listeners.tcp.default = 127.0.0.1:\(port)", "listeners.ssl.default = 127.0.0.1:\(tlsPort)",
            "ssl_options.certfile = \(certificate)", "ssl_options.keyfile = \(folder)/key.pem",
            "ssl_options.cacertfile = \(certificate)", "ssl_options.verify = verify_peer",
            "ssl_options.fail_if_no_peer_cert = false", "ssl_cert_login_from = common_name",
            "auth_mechanisms.1 = PLAIN", "auth_mechanisms.2 = AMQPLAIN", "auth_mechanisms.3 = EXTERNAL",
            "handshake_timeout = 60000", "ssl_handshake_timeout = 60000",
        ]
        if release == .newest { lines += Self.deniedFeatures.map { "deprecated_features.permit.\($0) = false" } }
        if let seed {
            lines.append("cluster_formation.peer_discovery_backend = classic_config")
            lines += [seed, self].map {
                "cluster_formation.classic_config.nodes.\($0.port) = rabbit\($0.port)@localhost"
            }
        }
        return lines.joined(separator: "\n") + "\n"
    }

    private func words(_ script: String) -> [String] {
        environment + ["sh", "-ec", "PATH=\(programs):$PATH; mkdir -p \(folder); cd \(folder); \(script)"]
    }
}
