import ApusControlPlane
import ApusHosting
import ApusOTLP
import ApusObservability
import ApusPrimitives
import ApusText
import Foundation
import Logging
import NIOCore
import ServiceLifecycle
import UnixSignals

/// Runs a node until a signal stops it.
enum ServerProcess {
    /// Time to finish calls, hand leadership over and complete writes to disk.
    static let shutdownLimit = Duration.seconds(30)

    /// Starts the logging and the metrics of any server, raises its limit of open files, and returns its logger.
    static func prepare(
        _ label: String, service: String = "apus", instance: String? = nil, logLevel: Logger.Level,
        output: @escaping @Sendable ([UInt8]) -> Void = JSONLogHandler.standardError
    ) -> Logger {
        ApusObservability.bootstrap(service: service, instance: instance, logLevel: logLevel, output: output)
        FileLimit.raise()
        return Logger(label: label)
    }

    /// - Throws: `CommandError`, one line for the operator.
    static func run(_ options: ServerOptions) async throws {
        Allocator.useOneHeap()
        let output = try LogOutput.open(options.log.outputs)
        let logger: Logger = prepare(
            "apus.server", instance: options.member.name, logLevel: LogOutput.level(options.log.level), output: output)
        for remark in options.remarks { logger.warning("\(remark)") }
        if !options.withoutEffect.isEmpty {
            logger.warning("flags without effect here: \(options.withoutEffect.joined(separator: ", "))")
        }
        do {
            try ConfigKeyPart(options)?.check()
            let server = try ControlPlaneServer(options.settings(), logger: logger)
            try options.checkPorts()
            // No stop is reported: a failed member also shuts down gracefully, and any stop endangers the quorum.
            let first: [any Service] = reloadHandlers(options) + TelemetryExporter.fromEnvironment(reportsStop: false)
            var configuration = ServiceGroupConfiguration(
                services: first, gracefulShutdownSignals: [.sigterm, .sigint], logger: logger)
            configuration.services.append(
                .init(
                    service: server, successTerminationBehavior: .gracefullyShutdownGroup,
                    failureTerminationBehavior: .gracefullyShutdownGroup))
            configuration.services.append(
                .init(service: Announcer(server: server, listened: options.listenClientURLs[0], logger: logger)))
            if let dialects = options.dialects {
                let service = MemberDialects(dialects: dialects, options: options, server: server, logger: logger)
                configuration.services.append(
                    .init(service: service, failureTerminationBehavior: .gracefullyShutdownGroup))
            }
            configuration.maximumGracefulShutdownDuration = shutdownLimit
            configuration.maximumCancellationDuration = .seconds(10)
            let group = ServiceGroup(configuration: configuration)
            try await HangupSignal.handling(logger: logger) { try await group.run() }
        } catch let error as CommandError {
            throw error
        } catch let error as IOError {
            throw CommandError(Self.line(error, options))
        } catch {
            let line = ErrorText.describe(error).replacing("\n", with: " ")
            throw CommandError(line, isUsage: (error as? ControlPlaneError)?.code == .badSettings)
        }
    }

    private static func reloadHandlers(_ options: ServerOptions) -> [any Service] {
        var handlers: [any Service] = [options.client, options.peer].filter { !$0.isEmpty }.map {
            ReloadHandler(certificate: $0.certificate, key: $0.key)
        }
        let fixed: [String] = [options.configFile, options.client.authorities, options.peer.authorities]
            .filter { !$0.isEmpty }
        if !fixed.isEmpty { handlers.append(ReloadHandler(needingRestart: fixed)) }
        return handlers
    }

    private static func line(_ error: IOError, _ options: ServerOptions) -> String {
        let urls: String = options.listeners.flatMap { $0.urls }.map(\.description).joined(separator: ", ")
        switch error.errnoCode {
        case EADDRINUSE: return "address already in use: one of \(urls)"
        case EADDRNOTAVAIL: return "not an address of this machine: one of \(urls)"
        case EACCES: return "no permission to listen; ports below 1024 need privileges (\(urls))"
        default: return ErrorText.describe(error)
        }
    }
}

/// Prints the client URL once the server listens, and notifies systemd once the member has joined its cluster.
private struct Announcer: Service {
    let server: ControlPlaneServer
    let listened: ServiceURL
    let logger: Logger

    func run() async throws {
        if let address = try? await cancelWhenGracefulShutdown({ try await server.clientAddress }) {
            StandardStream.output.print("client \(url(address))")
        }
        if (try? await cancelWhenGracefulShutdown({ try await server.waitUntilJoined() })) != nil {
            // This is etcd's message, for which scripts and test containers wait.
            logger.info("ready to serve client requests")
            await cancelWhenGracefulShutdown {
                await ServiceManager.attend(logger: logger) { try await server.pulse() }
            }
        }
        try? await gracefulShutdown()
    }

    private func url(_ address: SocketAddress) -> String {
        let scheme = listened.scheme.isSecure ? "https" : "http"
        if let path = address.pathname { return "unix://\(path)" }
        // 0.0.0.0 is printed as given, because a wildcard listener is bound as IPv6.
        let host = listened.host == "0.0.0.0" ? listened.host : address.ipAddress ?? "localhost"
        return "\(scheme)://\(HostPort.bracketed(host)):\(address.port ?? 0)"
    }
}
