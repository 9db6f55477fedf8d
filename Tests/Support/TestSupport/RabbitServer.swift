import ApusPrimitives
import Foundation

/// A real RabbitMQ on free ports, in a folder of its own; both end with this process.
public final class RabbitServer: Sendable {
    /// For tests that do it no harm, or heal it again.
    public static func shared() async throws -> RabbitServer { try await first.value }

    private static let first = Task { try await RabbitServer() }

    public let port: Int
    public let tlsPort: Int
    public let folder = "/tmp/apus-\(UUID().uuidString)"
    private let environment: [String]
    private let life = Pipe()
    private let program = Locked<BackgroundProgram?>(nil)

    public var url: String { "amqp://guest:guest@127.0.0.1:\(port)" }
    /// The certificate of `tlsPort`, for the name `localhost`.
    public var certificate: String { folder + "/cert.pem" }

    private init() async throws {
        let ports = try await freePorts(4)
        (port, tlsPort) = (ports[0], ports[1])
        let erlang =
            "+S 1 +sbwt none +sbwtdcpu none +sbwtdio none +stbt u -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}"
        environment =
            ["HOME=\(folder)", "LC_ALL=C.UTF-8", "ERL_EPMD_PORT=\(ports[2])", "ERL_EPMD_ADDRESS=127.0.0.1"]
            + [
                "NODENAME=rabbit@localhost", "DIST_PORT=\(ports[3])", "MNESIA_BASE=\(folder)/data",
                "LOG_BASE=\(folder)", "LOGS=-",
                "CONFIG_FILE=\(folder)/rabbitmq.conf", "CONF_ENV_FILE=\(folder)/none",
                "ADVANCED_CONFIG_FILE=\(folder)/none.config",
                "ENABLED_PLUGINS_FILE=\(folder)/plugins", "PID_FILE=\(folder)/pid",
                "SERVER_ADDITIONAL_ERL_ARGS=\(erlang)",
                "CTL_ERL_ARGS=\(erlang)",
            ].map { "RABBITMQ_" + $0 }
        let settings = """
            listeners.tcp.default = 127.0.0.1:\(port)
            listeners.ssl.default = 127.0.0.1:\(tlsPort)
            ssl_options.certfile = \(certificate)
            ssl_options.keyfile = \(folder)/key.pem
            ssl_options.verify = verify_none
            handshake_timeout = 60000
            ssl_handshake_timeout = 60000

            """
        let sweep = "epmd & cat; kill -9 $! $(cat pid) || :; sleep 1; rm -rf \(folder)"
        let sweeper = ForeignProgram(words("exec >/dev/null 2>&1; \(sweep)")).process()
        sweeper.standardInput = life
        try sweeper.start()
        let sign = "openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=localhost"
        try await ForeignProgram(words("cat > rabbitmq.conf; \(sign)")).run(input: settings)
        try await start()
    }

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
        try await signal("KILL")
        try await program.withLock { $0 }?.end(0)
    }

    /// Runs `rabbitmqctl`.
    @discardableResult
    public func control(_ arguments: String) async throws -> String {
        try await ForeignProgram(words("exec rabbitmqctl -q \(arguments)")).run()
    }

    /// Debian's wrappers on the `PATH` would switch to the system's user and folder.
    private func words(_ script: String) -> [String] {
        environment + ["sh", "-ec", "PATH=/usr/lib/rabbitmq/bin:$PATH; mkdir -p \(folder); cd \(folder); \(script)"]
    }
}
