import ApusAlerting
import ApusConfig
package import ApusConsole
package import ApusCoordination
import ApusHosting
import ApusOTLP
import ApusPrimitives
import ApusTelemetryStore
import ApusText
package import Foundation
package import Logging
package import ServiceLifecycle

/// A console inside a program, on the loopback, with telemetry, alerts, settings and optionally a healer.
package struct LocalConsole: Sendable {
    /// The settings of a `LocalConsole`.
    package struct Settings: Sendable {
        /// The port, from 1 to 65535; see `Port.choose`.
        package var port: Int
        /// The directory of its files, which is created if missing.
        package var directory: URL
        /// The token that people and programs must send. With nil, only a grant admits; see `ConsoleSettings.token`.
        package var token: String?
        /// The file that holds `token`, which `announcement` names.
        package var tokenFile: String?
        /// The settings of the healer, or nil to run none.
        package var healer: HealerSettings?
        /// Prometheus rule files that add to the built-in rules.
        package var ruleFiles: [String] = []
        /// An Alertmanager file that routes the alerts.
        package var receiversFile: String?

        package init(port: Int, directory: URL) {
            self.port = port
            self.directory = directory
        }
    }

    static let host: String = "127.0.0.1"

    /// The healer. Run it after the services that it watches, so that it does not see their shutdown.
    package let healer: Healer?
    private let server: ConsoleServer
    private let config: ConfigManager
    private let token: String?
    private let tokenFile: String?

    /// - Throws: `HealerError` if the directory or one of the files cannot be used.
    package init(
        _ settings: Settings, store: any CoordinationStore, additions: ConsoleAdditions = ConsoleAdditions(),
        logger: Logger
    ) throws {
        let directory: String = settings.directory.path(percentEncoded: false)
        var console: ConsoleSettings = ConsoleSettings(host: Self.host, port: settings.port)
        console.token = settings.token
        token = settings.token
        tokenFile = settings.tokenFile
        var alerting: AlertSettings = AlertSettings()
        alerting.externalURL = Self.url(port: settings.port)
        config = ConfigManager(store: store, logger: logger)
        do {
            var sources: ConsoleSources = ConsoleSources(
                store: store, config: config, telemetry: try TelemetryStore(folder: directory, logger: logger),
                additions: additions)
            healer = try sources.addAlerts(
                rules: RuleSet(files: settings.ruleFiles),
                routing: settings.receiversFile.map { try AlertRouting(file: $0) } ?? AlertRouting.none,
                healer: settings.healer, directory: directory, settings: alerting, logger: logger)
            var routing: (@Sendable () throws -> AlertRouting)?
            if let file = settings.receiversFile { routing = { try AlertRouting(file: file) } }
            console.reloadHandlers = sources.reloadHandlers(
                rules: { try RuleSet(files: settings.ruleFiles) }, routing: routing, healer: healer,
                settings: settings.healer)
            server = ConsoleServer(sources, settings: console, logger: logger)
        } catch {
            throw HealerError("cannot start the console: \(ErrorText.describe(error))")
        }
    }

    /// The services to run after the store and before the services that the console watches.
    package var services: [any Service] { [config, server] }

    /// A service that feeds the console with the telemetry of its own process.
    package var exporter: any Service {
        let environment: [String: String] = ProcessInfo.processInfo.environment
        var settings: TelemetrySettings = TelemetrySettings(environment: environment)
        // A process has one sampling rate, and raising it would flood another collector.
        if settings.destinations.isEmpty {
            settings = TelemetrySettings(environment: Self.addingDefaults(to: environment, hasHealer: healer != nil))
        }
        return TelemetryExporter(settings: settings) { [server] in await server.receive($0) }
    }

    /// Waits until the console listens, and returns a line that tells the operator where it is.
    ///
    /// - Throws: the error that kept it from listening, or `CancellationError`.
    package func announcement() async throws -> String {
        let port: Int = try await server.boundAddress.port
        let url: String = Self.url(port: port)
        var text: String = "The console is at \(url): traces, logs, alerts and settings."
        var command: String = "apus top"
        if let tokenFile {
            let link: String? = ConsoleServer.signInLinkForTerminal(url, token: token)
            text += link.map { " Sign in at \($0) or with" } ?? " Sign in with"
            text += " the token in \(tokenFile)."
            command += " --token-file \(tokenFile.quotedForShell)"
        }
        if port != ConsoleSettings.usualPort { command += " --console \(url)" }
        return "\(text) In a terminal: \(command)"
    }

    /// Returns the environment of a child process that sends its telemetry only to the console on `port`.
    ///
    /// Unless `inherited` says otherwise, it traces every request, and with a healer it exports metrics every second, and
    /// keeps all spans of 200 ms or more.
    package static func environment(
        _ inherited: [String: String], port: Int, hasHealer: Bool = false, token: String? = nil
    ) -> [String: String] {
        var environment: [String: String] = inherited.filter { !$0.key.hasPrefix("OTEL_EXPORTER_OTLP_") }
        environment["OTEL_EXPORTER_OTLP_ENDPOINT"] = url(port: port)
        environment["OTEL_EXPORTER_OTLP_HEADERS"] = token.map { "authorization=Bearer%20\($0)" }
        return addingDefaults(to: environment, hasHealer: hasHealer)
    }

    private static func url(port: Int) -> String { "http://\(host):\(port)" }

    /// Traces every request, so that a developer finds theirs. Exports often, because a healer needs three bad samples.
    private static func addingDefaults(to environment: [String: String], hasHealer: Bool) -> [String: String] {
        var defaults: [String: String] = ["OTEL_TRACES_SAMPLER_ARG": "1"]
        if hasHealer {
            defaults["OTEL_METRIC_EXPORT_INTERVAL"] = "1000"
            // Only spans name the instance that was called, so the slow ones must be kept whether or not they are sampled.
            defaults["APUS_TRACES_SLOW_MS"] = "\(SystemObserver.slowSpan.milliseconds)"
        }
        return environment.merging(defaults) { given, standard in given.isEmpty ? standard : given }
    }
}
