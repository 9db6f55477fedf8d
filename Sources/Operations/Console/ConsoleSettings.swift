package import ApusHosting

/// The settings of a `ConsoleServer`.
package struct ConsoleSettings: Sendable {
    /// The standard port of OTLP over HTTP, so that OpenTelemetry SDKs find the console without configuration.
    package static let usualPort = 4318
    /// The port of OTLP over gRPC, which is the default protocol of the SDKs for Python and some other languages.
    package static let usualGRPCPort: Int = 4317

    /// The address to listen on.
    package var host: String
    /// The port to listen on; 0 takes any free port.
    package var port: Int
    /// The names under which browsers may reach the console, besides IP addresses and `localhost`. Others are rejected,
    /// because another site could point its own name at the console and then read it (DNS rebinding).
    package var hostNames: Set<String>
    /// The console's own token: programs send it as a bearer token, and people sign in with it. With nil, the console
    /// admits only the holders of a grant in the config center's namespace `console` or `*`, on any address.
    package var token: String?
    /// A token that may only send telemetry.
    package var ingestToken: String?
    /// The port for OTLP over gRPC; 0 takes any free port. This and scraping need a console with telemetry.
    package var grpcPort: Int?
    /// Whether the console fails if it cannot listen on `grpcPort`. Otherwise it logs a warning, and runs without gRPC.
    package var requiresGRPC: Bool = true
    package var scrapeTargets: [ScrapeTarget] = []
    /// The time between scrapes, clamped to between 1 and 60 seconds.
    package var scrapeInterval = Duration.seconds(5)
    /// Lists the keys that Consul sessions hold. Only the compatibility APIs know their format.
    package var consulLocks: @Sendable () async throws -> [(key: String, holder: String)] = { [] }
    /// Called on SIGHUP, and by `POST /-/reload` of a console with telemetry.
    package var reloadHandlers: [ReloadHandler] = []
    /// Reads `token` and `ingestToken` again for a reload.
    package var readTokens: (@Sendable () throws -> (token: String?, ingestToken: String?))?

    package init(host: String = "127.0.0.1", port: Int = 0, hostNames: Set<String> = []) {
        self.host = host
        self.port = port
        self.hostNames = hostNames
    }
}
