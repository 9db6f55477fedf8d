import ApusDeployment
import ApusHosting
import ApusObservability
import ApusText
import ArgumentParser
import Logging
import ServiceLifecycle

struct UpCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "up", abstract: "Run and supervise services on this machine.",
        discussion: """
              services:
                web:
                  command: python3 -m http.server --bind 127.0.0.1 $PORT
                  replicas: {count: 2, most: 5}
                  ports: {http: free}
                  ready: {http: /}

            The services exit with this process, even if it is killed. Their output is in logs/ in the data directory. \
            `apus ps`, `scale`, `restart`, `stop`, `start` and `chaos` find the supervisor through the same --data.

            Exit status: 0 after SIGINT or SIGTERM; 1 if the file is invalid or a service does not become ready; 64 for \
            an invalid flag.
            """)

    @Argument(help: "The stack file, in YAML.") var file: String
    @OptionGroup var options: SupervisorOptions
    @Option(help: ArgumentHelp("The timeout for all services to become ready.", valueName: "duration"))
    var timeout = "3m"
    @Flag(help: "Let `apus chaos` inject faults into the processes.") var chaos = false
    @Flag(help: "Only validate the file.") var check = false

    func run() async throws {
        let limit: Duration = try GoDuration.value(timeout, of: "--timeout")
        let plans = try StackFile.read(file, data: options.dataDirectory)
        guard !check else {
            for plan in plans {
                let range = "\(plan.replicaRange.lowerBound) to \(plan.replicaRange.upperBound)"
                print("\(plan.name): \(plan.replicas) of \(range) instances")
            }
            return
        }
        ApusObservability.bootstrap(service: "up", logLevel: .error)
        let supervisor = try LocalSupervisor(plans, folder: options.dataDirectory, allowsChaos: chaos) {
            StandardStream.output.print("\($0)")
        }
        let opening: any Service = supervisor.whenReady(within: limit) { _ in
            StandardStream.output.print(DeploymentTable(supervisor.services()).text)
            StandardStream.output.print("\nAll services are ready. Logs are in \(supervisor.logs). Ctrl-C stops them.")
        }
        // Its shutdown needs no limit: each service has a grace period.
        try await runServer(
            [ReloadHandler(needingRestart: [file]), supervisor, opening], logger: Logger(label: "apus.up"))
    }
}
