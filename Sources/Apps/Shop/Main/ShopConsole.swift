import ApusAlerting
import ApusApp
import ApusConfig
import ApusConsole
import ApusCoordination
import ApusDeployment
import ApusHealer
import ApusHealing
import ApusHosting
import ApusOTLP
import ApusObservability
import ApusTelemetryStore
import ArgumentParser
import Foundation
import Logging
import ServiceLifecycle

/// The console of a shop, on the loopback, with its files in the shop's data folder.
struct ShopConsole: Sendable {
    enum Port: Sendable, Equatable {
        /// The usual one if it is free, otherwise any.
        case auto
        case number(Int)

        /// - Throws: `ValidationError`.
        init(_ text: String, from name: String) throws {
            if text == "auto" {
                self = .auto
            } else if let number = Int(text), (0...65535).contains(number) {
                self = .number(number)
            } else {
                throw ValidationError("\(name): '\(text)' is not a port; use auto, or 0 (any free one) to 65535")
            }
        }
    }

    static let help = ArgumentHelp(
        "Serve the console on this port of the loopback: traces, logs, metrics, alerts and settings.",
        discussion: """
            auto takes \(ConsoleSettings.usualPort) if it is free, otherwise any. Every request is traced unless \
            OTEL_TRACES_SAMPLER_ARG names a share. SHOP_RULES names further files of alert rules, with commas, \
            and SHOP_RECEIVERS the file of who is told. Environment: SHOP_CONSOLE. Default: no console.
            """, valueName: "port")
    private static let host = "127.0.0.1"
    private static let receiversVariable = "SHOP_RECEIVERS"
    private static let intervalVariable = "OTEL_METRIC_EXPORT_INTERVAL"
    private static let rulesVariable = "SHOP_RULES"
    private static let samplerVariable = "OTEL_TRACES_SAMPLER_ARG"

    let url: String
    /// It comes after what it watches, so that it does not see it end.
    let healer: Healer?
    private let server: ConsoleServer
    private let config: ConfigManager

    /// - Parameter port: from `choose`.
    /// - Throws: `AppError`.
    init(
        port: Int, settings: RunSettings, store: any CoordinationStore, additions: ConsoleAdditions,
        deployment: (any Deployment)? = nil, logger: Logger
    ) throws {
        url = Self.url(port: port)
        var console = ConsoleSettings(host: Self.host, port: port)
        console.token = try MeshCredentials(settings)?.token
        config = ConfigManager(store: store, logger: logger)
        do {
            let folder = settings.data.appending(path: "console").path(percentEncoded: false)
            let telemetry = try TelemetryStore(folder: folder, logger: logger)
            var sources = ConsoleSources(store: store, config: config, telemetry: telemetry, additions: additions)
            healer = try settings.healing.map { level in
                try Healer(
                    level, playbooks: settings.playbooks.map { try Playbook.all(inFile: $0) } ?? Playbook.standard,
                    joining: &sources, deployment: deployment, folder: "\(folder)/healer", logger: logger)
            }
            let environment = ProcessInfo.processInfo.environment.filter { !$0.value.isEmpty }
            let rules = try RuleSet(
                files: environment[Self.rulesVariable]?.split(separator: ",").map(String.init) ?? [])
            var alerting = AlertSettings()
            alerting.externalURL = url
            try sources.addAlerts(
                rules: healer == nil ? rules : rules.withHealer(),
                routing: environment[Self.receiversVariable].map { try AlertRouting(file: $0) } ?? AlertRouting.none,
                folder: "\(folder)/alerts", settings: alerting, logger: logger)
            server = ConsoleServer(sources, settings: console, logger: logger)
        } catch {
            throw AppError("cannot start the console: \(error)")
        }
    }

    /// - Parameter taken: what the shop will listen on.
    /// - Throws: `AppError` for a port that was asked for by its number and cannot be had.
    static func choose(_ port: Port, besides taken: [Int]) async throws -> Int {
        func isFree(_ number: Int) async -> Bool {
            guard !taken.contains(number) else { return false }
            return (try? await AppProcess.checkAddress(host, number, names: ("--host", "--port"))) != nil
        }
        if port == .auto, await isFree(ConsoleSettings.usualPort) { return ConsoleSettings.usualPort }
        guard case .number(let number) = port, number != 0 else { return try LoopbackPorts.free(1)[0] }
        guard await isFree(number) else {
            throw AppError(
                "port \(number) on \(host) is in use or not allowed; choose another one with --console, or auto")
        }
        return number
    }

    /// With what makes a process send its telemetry to the console on this port, and nowhere else.
    static func environment(_ inherited: [String: String], port: Int, isHealed: Bool, token: String? = nil) -> [String:
        String]
    {
        var environment = watched(inherited, isHealed: isHealed).filter { !$0.key.hasPrefix("OTEL_EXPORTER_OTLP_") }
        environment["OTEL_EXPORTER_OTLP_ENDPOINT"] = url(port: port)
        environment["OTEL_EXPORTER_OTLP_HEADERS"] = token.map { "authorization=Bearer%20\($0)" }
        return environment
    }

    /// They need the store, and come before what they watch.
    var services: [any Service] { [config, server] }

    /// Feeds the console from its own process.
    var exporter: TelemetryExporter {
        let environment = ProcessInfo.processInfo.environment
        var settings = TelemetrySettings(environment: environment)
        // A process has one share of traces, and another collector is not to be flooded.
        if settings.destinations.isEmpty {
            settings = TelemetrySettings(environment: Self.watched(environment, isHealed: healer != nil))
        }
        return TelemetryExporter(settings: settings) { [server] in await server.receive($0) }
    }

    /// For the opening message, once it listens.
    func announcement() async throws -> String {
        let flag = try await server.boundAddress.port == ConsoleSettings.usualPort ? "" : " --console \(url)"
        return "The console is at \(url): traces, logs, alerts and settings. In a terminal: apus top\(flag)"
    }

    private static func url(port: Int) -> String { AppProcess.url(host: host, port: port) }

    /// Who tries the shop looks for the one order that they have placed. A healer needs three samples to see anything.
    private static func watched(_ environment: [String: String], isHealed: Bool) -> [String: String] {
        let defaults = isHealed ? [samplerVariable: "1", intervalVariable: "1000"] : [samplerVariable: "1"]
        return environment.merging(defaults) { given, standard in given.isEmpty ? standard : given }
    }
}
