import ApusChannels
import ApusMessaging
import ApusNet
import ApusPrimitives
import Logging
import NIOCore
import NIOPosix
import NIOSSL

/// Connects to the first available host of a URL.
struct AMQPDialer: Sendable {
    private static let defaultConnectTimeout: Duration = .seconds(10)
    private static let defaultLoginTimeout: Duration = .seconds(30)

    let address: AMQPAddress
    let logger: Logger
    private let tls: NIOSSLContext?
    /// The index of the host that accepted the last connection. It is tried first, so a lost host causes only one delay.
    private let preferredHost: Locked<Int> = Locked(0)

    init(_ address: AMQPAddress, logger: Logger) throws(MessagingError) {
        self.address = address
        self.logger = logger
        tls = address.isSecure ? try Self.context(for: address.settings) : nil
    }

    /// Returns after the login. A rejected login is not repeated on other hosts, since a cluster shares its users.
    func connect() async throws -> AMQPConnection {
        let first: Int = preferredHost.withLock { $0 }
        var failures: [String] = []
        for step in address.hosts.indices {
            let index: Int = (first + step) % address.hosts.count
            do {
                let connection: AMQPConnection = try await connect(to: address.hosts[index])
                if step > 0, preferredHost.withLock({ exchange(&$0, with: index) }) != index {
                    logger.notice(
                        "failed over to RabbitMQ at \(address.hosts[index])",
                        metadata: ["error": "\(failures.joined(separator: "; "))"])
                }
                return connection
            } catch let error as MessagingError where error.code == .unavailable {
                failures.append(error.message)
            }
        }
        throw MessagingError(.unavailable, failures.joined(separator: "; "))
    }

    func withConnection<Value>(_ body: (AMQPConnection) async throws -> Value) async throws -> Value {
        let connection = try await connect()
        do {
            let value = try await body(connection)
            await connection.close()
            return value
        } catch {
            await connection.close()
            throw error
        }
    }

    private static func context(for settings: AMQPSettings) throws(MessagingError) -> NIOSSLContext {
        let files: ClientTLS = ClientTLS(
            authorityFile: settings.authorityFile, certificateFile: settings.certificateFile,
            keyFile: settings.keyFile, keyPassphrase: settings.keyPassphrase)
        do {
            var configuration: TLSConfiguration = try files.load(verifies: settings.verifiesPeer)
            if settings.verifiesPeer, !settings.verifiesHostName {
                configuration.certificateVerification = .noHostnameVerification
            }
            return try NIOSSLContext(configuration: configuration)
        } catch {
            throw MessagingError(
                .invalid, "cannot load the TLS files of the URL: \(ErrorText.describe(error))", cause: error)
        }
    }

    private func connect(to host: HostPort) async throws -> AMQPConnection {
        let loop: any EventLoop = MultiThreadedEventLoopGroup.singleton.next()
        let handler: AMQPHandler = AMQPHandler(host, of: address, logger: logger)
        let limit: Duration = address.settings.connectionTimeout ?? Self.defaultLoginTimeout
        let timer: Scheduled<Void> = loop.scheduleTask(in: TimeAmount(limit)) {
            handler.end("no response within \(DurationText.rounded(limit))")
        }
        defer { timer.cancel() }
        // Without heartbeats, only TCP keepalive detects a dead peer.
        let socket: EventLoopFuture<any NIOCore.Channel> = ClientBootstrap(group: loop)
            .channelOption(.socketOption(.so_keepalive), value: 1)
            .connectTimeout(TimeAmount(address.settings.connectionTimeout ?? Self.defaultConnectTimeout))
            .connect(host: host.host, port: host.port)
            .flatMapThrowing { socket in
                try addHandlers(handler, for: host.host, to: socket.pipeline.syncOperations)
                return socket
            }
        socket.whenFailure { error in
            handler.end(ErrorText.reason(error))
        }
        do {
            try await handler.opened.value
            return AMQPConnection(socket: try await socket.get(), handler: handler)
        } catch {
            socket.whenSuccess { $0.close(promise: nil) }
            throw error
        }
    }

    private func addHandlers(
        _ handler: AMQPHandler, for host: String, to pipeline: ChannelPipeline.SynchronousOperations
    ) throws {
        if let tls {
            let name: String? = address.settings.serverName(of: host)
            let isAddress: Bool = (try? SocketAddress(ipAddress: name ?? "", port: 0)) != nil
            try pipeline.addHandler(NIOSSLClientHandler(context: tls, serverHostname: isAddress ? nil : name))
        }
        let beat: Int64 = Int64(address.settings.heartbeatSeconds) * 1000
        if beat > 0 {
            try pipeline.addHandler(
                IdleStateHandler(readTimeout: .milliseconds(beat * 2), writeTimeout: .milliseconds(beat / 2)))
        }
        try pipeline.addHandlers(ByteToMessageHandler(AMQPFrame.Decoder()), handler)
    }
}
