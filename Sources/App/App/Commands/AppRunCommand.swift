import ApusObservability
import ArgumentParser

struct AppRunCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "run", abstract: "Run all or some components, until SIGTERM or SIGINT.")
    }

    @Argument(help: "The components of this process; the default is all.") var components: [String] = []

    func run() async throws {
        Allocator.mapWholeHeaps()
        let plan: RunPlan = try await RunPlan(A.self, running: components)
        // Behind a gateway, the log lines have the instances of the components.
        ApusObservability.bootstrap(
            service: A.name, instance: plan.hasGateway ? nil : plan.id, logLevel: plan.port.logLevel)
        let logger = Logger(label: A.name)
        try await plan.checkAddresses()
        let process: RunningProcess = try await RunningProcess(plan, logger: logger)
        try await closing(process.assembly.runtime.close) {
            try await AppProcess.run(process.services, logger: logger) {
                var texts: [String] = []
                for announcement in process.announcements { texts.append(try await announcement()) }
                return texts.filter { !$0.isEmpty }.joined(separator: "\n")
            }
        }
    }
}
