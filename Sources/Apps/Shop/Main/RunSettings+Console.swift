import ApusApp
import ApusConsole
import ApusCoordination
import ApusDeployment
import ApusHealer
import ApusMesh
import ArgumentParser
import Foundation

extension RunSettings {
    static func consolePort(_ text: String, from name: String) throws -> LocalConsole.Port {
        guard let port = LocalConsole.Port(text) else {
            throw ValidationError("\(name): '\(text)' is not a port; use auto, or 0 (any free one) to 65535")
        }
        return port
    }

    func openConsole(
        port: Int, store: any CoordinationStore, additions: ConsoleAdditions = ConsoleAdditions(),
        deployment: (any Deployment)? = nil, logger: Logger
    ) throws -> LocalConsole {
        let environment: [String: String] = ProcessInfo.processInfo.environment.filter { !$0.value.isEmpty }
        var console: LocalConsole.Settings = .init(port: port, directory: data.appending(path: "console"))
        console.token = try meshCredentials()?.token
        console.healer = healing.map { HealerSettings($0, playbookFile: playbooks, deployment: deployment) }
        console.ruleFiles = environment["SHOP_RULES"]?.split(separator: ",").map(String.init) ?? []
        console.receiversFile = environment["SHOP_RECEIVERS"]
        return try LocalConsole(console, store: store, additions: additions, logger: logger)
    }
}
