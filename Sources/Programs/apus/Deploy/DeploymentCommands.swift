import ApusDeployment
import ArgumentParser
import Foundation

struct PsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ps", abstract: "List service instances, locally or on Kubernetes.")

    @Argument(help: "List only this service.") var service: String?
    @Flag(help: "Print JSON.") var json = false
    @OptionGroup var options: DeploymentOptions

    func run() async throws {
        let deployment = try options.open()
        let services =
            if let service { [try await deployment.service(service)] } else { try await deployment.services() }
        guard !json else { return print(String(decoding: try JSONEncoder.forPeople.encode(services), as: UTF8.self)) }
        print(DeploymentTable(services).text)
        for fault in try await (deployment as? SupervisorClient)?.faults() ?? [] {
            print("Chaos: \(fault.fault) on \(fault.instance), until \(fault.until.formatted(.iso8601)) at the latest")
        }
    }
}

struct ScaleCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "scale", abstract: "Set the number of replicas of a service.")

    @Argument(help: "The name of the service.") var service: String
    @Argument(help: "The replica count, within the service's minimum and maximum.") var replicas: Int
    @OptionGroup var options: ChangeOptions

    func run() async throws { try await options.change(service) { try await $0.scale(service, to: replicas) } }
}

struct RestartCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restart", abstract: "Restart an instance, or do a rolling restart of a service.")

    @Argument(help: "The name of a service or an instance.") var name: String
    @Flag(help: "Kill the instance immediately, ignoring its grace period and disruption budget.") var force = false
    @OptionGroup var options: ChangeOptions

    func run() async throws {
        let deployment = try options.deployment.open()
        let services = try await deployment.services()
        if let service = services.first(where: { $0.instances.contains { $0.name == name } }) {
            try await deployment.restart(instance: name, force: force)
            return try await options.report(service.name, on: deployment)
        }
        guard services.contains(where: { $0.name == name }) else {
            throw DeploymentError.unknown("service or instance", name, among: services.map(\.name))
        }
        guard !force else { throw ValidationError("--force applies to one instance, but \(name) is a service") }
        try await deployment.restart(service: name)
        try await options.report(name, on: deployment)
    }
}

struct RollbackCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rollback", abstract: "Roll a service back to its previous revision.")

    @Argument(help: "The name of the service.") var service: String
    @Option(help: ArgumentHelp("Roll back to this revision instead.", valueName: "revision")) var to: String?
    @OptionGroup var options: ChangeOptions

    func run() async throws {
        let deployment = try options.deployment.open()
        let deployed: DeployedService = try await deployment.service(service)
        guard let revision = to ?? deployed.previousRevision else {
            throw DeploymentError(.notFound, "\(service) has no earlier revision that differs from the current one")
        }
        try await deployment.rollBack(service, from: deployed.revision, to: revision)
        try await options.report(service, on: deployment)
    }
}

struct StopCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "stop", abstract: "Stop all instances of a service.")

    @Argument(help: "The name of the service.") var service: String
    @OptionGroup var options: ChangeOptions

    func run() async throws { try await options.change(service) { try await $0.stop(service) } }
}

struct StartCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "start", abstract: "Start a stopped service with its previous replica count.")

    @Argument(help: "The name of the service.") var service: String
    @OptionGroup var options: ChangeOptions

    func run() async throws { try await options.change(service) { try await $0.start(service) } }
}

extension JSONEncoder {
    static var forPeople: JSONEncoder {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        encoder.dateEncodingStrategy = .iso8601
        return encoder
    }
}
