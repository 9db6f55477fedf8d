import ApusControlPlane
import ApusPrimitives
import ArgumentParser
import Logging
import NIOCore
import ServiceLifecycle

/// The compatibility APIs inside `apus server`. They are a client of their own member, so its users and roles apply,
/// and they take their credentials from the environment as `apus ctl` does.
struct MemberDialects: Service {
    let dialects: DialectOptions
    let options: ServerOptions
    let server: ControlPlaneServer
    let logger: Logger

    func run() async throws {
        guard let address = try? await cancelWhenGracefulShutdown({ try await server.clientAddress }) else {
            try? await gracefulShutdown()
            return
        }
        try ConfigKeyPart(options)?.record()
        let connection = try GlobalOptions.parse(["--endpoints", endpoint(address)])
        let services = try await dialects.services(
            connection: connection, directory: options.member.dataFolder, logger: logger
        ) {
            try ConfigKeyPart(options)?.record()
        }
        try await ServiceGroup(services: services, logger: logger).run()
    }

    /// A port without TLS if there is one; otherwise the advertised URL, whose name the certificate has.
    ///
    /// - Parameter first: where the first of the client URLs is bound.
    private func endpoint(_ first: SocketAddress) -> String {
        guard let url = options.listenClientURLs.first(where: { !$0.scheme.isSecure }) else {
            return (options.advertiseClientURLs + options.listenClientURLs)[0].description
        }
        if url.isUnix { return url.description }
        let host = ["0.0.0.0": "127.0.0.1", "::": "::1"][url.host] ?? url.host
        return "http://\(HostPort.bracketed(host)):\(url.port == 0 ? first.port ?? 0 : url.port)"
    }
}
