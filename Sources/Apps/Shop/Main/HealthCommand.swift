import ApusApp
import ArgumentParser
import Foundation

struct HealthCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "health",
        abstract: "Check that a process of the shop is ready: the health check of a container.",
        discussion: """
            Asks /readyz of the process that `shop run` starts with the same SHOP_… variables: its gateway, or else the \
            service at SHOP_INTERNAL_PORT.

            Exit status: 0 if it is ready; 1 if not; 64 for an invalid setting.
            """)

    func run() async throws {
        let settings = try RunSettings(flags: .init(), environment: ProcessInfo.processInfo.environment)
        let (host, port, name) =
            settings.parts.contains(.gateway)
            ? (settings.host, settings.port, "SHOP_PORT")
            : (settings.internalHost, settings.internalPort, "SHOP_INTERNAL_PORT")
        guard port != 0 else { throw ValidationError("\(name): a health check needs a fixed port") }
        try await AppProcess.checkReadiness(at: AppProcess.url(host: host, port: port))
    }
}
