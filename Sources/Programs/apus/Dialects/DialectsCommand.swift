import ApusHosting
import ApusOTLP
import ArgumentParser
import Foundation
import Logging
import ServiceLifecycle

struct DialectsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "dialects",
        abstract: "Serve the Consul, Eureka, Nacos, Apollo, Spring Cloud Config and DNS compatibility APIs.",
        discussion: """
            All state is in the store, so any number of these can run. SIGTERM and SIGINT stop it gracefully. SIGHUP \
            reloads the token file and the key file.
            """)

    @Option(name: [.long, .customLong("dialects")], help: help("dialects")) var listen = "127.0.0.1:8500"
    @Flag(help: help("nacos-grpc")) var nacosGrpc = false
    @Option(help: help("registry-token-file")) var registryTokenFile: String?
    @Flag(help: help("open-dialects")) var openDialects = false
    @Option(help: help("dns")) var dns: String?
    @Option(help: help("dns-clients")) var dnsClients: String?
    @Option(help: help("dns-domains")) var dnsDomains: String?
    @Option(help: help("datacenter")) var datacenter: String?
    @Option(help: help("self-preservation")) var selfPreservation: String?
    @Option(help: help("console")) var console: String?
    @Option(help: help("console-names")) var consoleNames: String?
    @Option(help: ArgumentHelp("The directory for the default tokens; created if needed.", valueName: "path"))
    var dataDir: String = "apus-dialects-data"
    @Option(help: help("config-key-file")) var configKeyFile: String?
    @Option(help: help("config-bus")) var configBus: String?
    @Option(help: help("log-level")) var logLevel: String?
    @OptionGroup(title: "The store") var connection: GlobalOptions

    func run() async throws {
        let (values, options): (FlagValues, DialectOptions?)
        do {
            values = try FlagValues(given)
            options = try DialectOptions(values)
        } catch {
            throw ValidationError(error.description)
        }
        guard let options else { throw ValidationError("--listen is empty") }
        let logger: Logger = ServerProcess.prepare(
            "apus.dialects", instance: "dialects", logLevel: LogOutput.level(values.text("log-level")))
        let services: [any Service]
        do {
            services = try await options.services(connection: connection, directory: dataDir, logger: logger)
        } catch let error as CommandError where error.isUsage {
            throw ValidationError(error.description)
        }
        try await runServer(
            TelemetryExporter.fromEnvironment() + services, shutdownTimeout: ServerProcess.shutdownLimit, logger: logger
        )
    }

    private var given: GivenValues {
        let texts: [String: String?] = [
            "dialects": listen, "nacos-grpc": "\(nacosGrpc)", "dns": dns, "dns-domains": dnsDomains,
            "dns-clients": dnsClients, "datacenter": datacenter, "registry-token-file": registryTokenFile,
            "self-preservation": selfPreservation, "console": console, "console-names": consoleNames,
            "config-key-file": configKeyFile, "log-level": logLevel, "open-dialects": "\(openDialects)",
            // The URL may come from the environment, because it has a password and other users can read a command line.
            "config-bus": configBus ?? ProcessInfo.processInfo.environment[ServerFlag.variable("config-bus")],
        ]
        var given = GivenValues()
        for flag in ServerFlag.all {
            if case let text?? = texts[flag.name] { given.set(flag, text, from: "--\(flag.name)") }
        }
        return given
    }

    private static func help(_ name: String) -> ArgumentHelp? {
        ServerFlag.byName[name].map {
            ArgumentHelp($0.help + ($0.standard.isEmpty ? "" : " (default: \($0.standard))"))
        }
    }
}
