import ApusHosting
import ApusOTLP
import ApusPrimitives
import ApusText
import ArgumentParser
import Logging
import ServiceLifecycle

/// The telemetry of a server that has no HTTP port of its own.
struct AdminOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Serve /metrics, /livez and /readyz; a port alone is on the loopback.",
            discussion: "OTEL_EXPORTER_OTLP_ENDPOINT sends the metrics and logs to a collector.",
            valueName: "[host:]port"))
    var admin: String?

    private var address: HostPort? { admin.flatMap { HostPort($0, defaultHost: "127.0.0.1") } }

    func validate() throws {
        if let admin, address == nil {
            throw ValidationError("--admin: '\(admin)' is not a port or an address such as 0.0.0.0:9153")
        }
    }

    /// Returns `services` between the exporter and the admin listener, which opens once the server serves.
    func surrounding(
        _ services: [any Service], name: String, logger: Logger,
        waitUntilServing: @escaping @Sendable () async throws -> Void
    ) -> [any Service] {
        let all: [any Service] = TelemetryExporter.fromEnvironment() + services
        guard let address else { return all }
        var settings = HostSettings()
        settings.host = address.host
        settings.port = address.port
        settings.deregistrationDelay = .zero
        let host = ServiceHost(name, settings: settings, logger: logger) { _ in }
        let listener: any Service = ClosureService {
            // A server that cannot start reports that itself.
            guard (try? await cancelWhenGracefulShutdown(waitUntilServing)) != nil else {
                try? await gracefulShutdown()
                return
            }
            async let _ = StandardStream.output.print("admin \(host.boundAddress.url)")
            try await host.run()
        }
        return all + [listener]
    }
}
