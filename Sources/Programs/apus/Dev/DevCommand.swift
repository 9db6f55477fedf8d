import ApusConsole
import ApusHosting
import ApusOTLP
import ApusObservability
import ArgumentParser
import Foundation
import Logging

struct DevCommand: AsyncParsableCommand {
    static let configuration: CommandConfiguration = .init(
        commandName: "dev",
        abstract: "Build and run the application in this directory, and rebuild it on every change.",
        discussion: """
            The application runs behind a gateway on the loopback, with a control plane and the console. If a build fails or \
            does not start, the last good build keeps running. DATABASE_URL, BROKER_URL and APUS_ENDPOINTS move the \
            application to PostgreSQL, RabbitMQ and another control plane.

            Exit status: 0 after SIGINT or SIGTERM; 1 without a package, or if a port or the data directory cannot be used; \
            64 for an invalid flag.
            """)

    @Flag(help: "Run each component in its own process.")
    var processes: Bool = false
    @Option(help: "The port of the gateway; 0 for any free one.")
    var port: UInt16 = 8080
    @Option(
        help: ArgumentHelp(
            "The port of the console; 0 for any free one. Default: \(ConsoleSettings.usualPort) if it is free.",
            valueName: "port"))
    var console: UInt16?
    @Option(help: ArgumentHelp("The data directory. Default: APUS_DATA, or ./data.", valueName: "directory"))
    var data: String?
    @Option(help: ArgumentHelp("The executable to run, if the package has several.", valueName: "name"))
    var product: String?

    @Flag(help: "Delete the application's databases and events in the data directory before the first start.")
    var reset: Bool = false

    func validate() throws {
        guard data != "" else { throw ValidationError("--data: the path is empty") }
        guard port == 0 || port != console else { throw ValidationError("--port and --console must differ") }
    }

    func run() async throws {
        guard FileManager.default.fileExists(atPath: "Package.swift") else {
            throw CommandError("this directory has no Package.swift; `apus new NAME` creates an application")
        }
        if reset { try DevPlatform.checkMayReset(data) }
        let platform = try await DevPlatform(data: data, gatewayPort: Int(port), consolePort: console.map { Int($0) })
        ApusObservability.bootstrap(service: "gateway", instance: "gateway-1", logLevel: .error)
        let logger = Logger(label: "apus.dev")
        let gateway = DevGateway(port: Int(port), logger: logger)
        let exporter = TelemetryExporter(settings: TelemetrySettings(environment: platform.environment))
        let loop = DevLoop(
            platform: platform, gateway: gateway, product: product, separatesComponents: processes, resetsData: reset,
            logger: logger)
        // The shutdown needs no timeout, because each process has a grace period.
        try await runServer([platform.supervisor, exporter, gateway.server, loop], logger: logger)
    }
}
