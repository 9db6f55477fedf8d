import ApusHTTP
import ApusHosting
import ApusMesh
import ApusMessaging
import ApusObservability
import ApusPrimitives
import ApusText
import ArgumentParser
import Logging
import NIOCore

struct BrokerCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "broker", abstract: "Run a message broker.",
        discussion: """
            Programs reach it with RemoteBroker, and operators with `apus topic`. It admits only its own Unix user. \
            For other users, and beyond the loopback, it needs --cert, and its clients need a copy of that file.

            Exit status: 0 after SIGINT or SIGTERM; 1 if the directory or the port cannot be used, or the disk fails; 64 for \
            an invalid flag.
            """)

    /// Bounds the shutdown if the disk hangs.
    private static let shutdownLimit = Duration.seconds(15)

    @Option(help: ArgumentHelp("The directory of the log; created if missing.", valueName: "directory"))
    var dataDir: String
    @Option(help: ArgumentHelp("The address to listen on; port 0 picks a free one.", valueName: "host:port"))
    var listen = BrokerLocation.defaultAddress
    @Option(
        help: ArgumentHelp(
            "Require mutual TLS with the certificate and key of this PEM file; created if missing.", valueName: "file"))
    var cert: String?
    @OptionGroup var admin: AdminOptions

    func validate() throws {
        guard !dataDir.isEmpty else { throw ValidationError("--data-dir: the path of a directory is missing") }
        guard try SocketAddress.isLoopback(address().host) || cert != nil else {
            throw ValidationError(
                "--listen: at \(listen), the broker needs a certificate; add --cert broker.pem, which "
                    + "creates that file, and give the clients a copy")
        }
    }

    func run() async throws {
        ApusObservability.bootstrap(service: "broker", logLevel: .notice)
        let (logger, (host, port)) = (Logger(label: "apus.broker"), try address())
        let certificate: SharedCertificate? = try cert.map(SharedCertificate.init(creating:))
        let broker = try EmbeddedBroker(directory: dataDir, logger: logger)
        let server: BrokerServer = {
            var server = BrokerServer(broker, host: host, port: port, logger: logger)
            server.certificate = certificate
            return server
        }()
        async let _ = StandardStream.output.print("The broker listens at \(HostPort.bracketed(host)):\(server.port)")
        let services = admin.surrounding([broker, server], name: "broker", logger: logger) { _ = try await server.port }
        do {
            try await runServer(
                services, shutdownTimeout: Self.shutdownLimit,
                cancellationTimeout: Self.shutdownLimit, logger: logger)
        } catch let error as HostError {
            throw CommandError("--admin: \(error)")
        } catch {
            throw CommandError("cannot serve \(dataDir) at \(listen): \(ErrorText.describe(error))")
        }
    }

    private func address() throws -> (host: String, port: Int) {
        guard let address = BrokerLocation.address(listen) else {
            throw ValidationError("--listen: '\(listen)' is not host:port, such as \(BrokerLocation.defaultAddress)")
        }
        return address
    }
}
