import ApusDeployment
import ApusPrimitives
import ApusText
import ArgumentParser
import Foundation

struct ChaosCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "chaos", abstract: "Inject faults and check that a steady state holds.",
        discussion: """
            The targets are instances of `apus up --chaos` or `shop cluster --chaos`.

              steady:
                probes:
                  - http: http://127.0.0.1:8080/products
              fault: {delay: 200ms}
              radius: {service: inventory, count: 1}
              end: {after: 30s}

            Faults: kill, pause, cut, disk-full, {cut: inbound}, {cut: outbound}, {delay: 200ms}, {loss: 30%}, \
            {disk-slow: 500ms}, {clock: +2h}, {memory: 256MiB}, {cpu: 2}. The fault is removed early if the steady \
            state is violated, or if this process exits or is killed.

            Exit status: 0 if the steady state held; 1 if it was violated and the system recovered; 2 if the system did not \
            recover; 3 if the probes failed before the fault; 4 if the experiment could not be run; 64 for an invalid flag.
            """)

    @Argument(help: "The experiment file, in YAML.") var file: String
    @OptionGroup var options: SupervisorOptions
    @Option(help: ArgumentHelp("Override the random seed in the file.", valueName: "number")) var seed: UInt64?
    @Option(help: ArgumentHelp("Write a JSON report to this file.", valueName: "file")) var report: String?
    @Flag(help: "Only validate the file and print the target instances.") var dryRun = false

    func run() async throws {
        let verdict: ExperimentReport.Verdict?
        do {
            verdict = try await perform()
        } catch {
            StandardStream.error.print("Error: \(ErrorText.describe(error))")
            throw ExitCode(4)
        }
        switch verdict {
        case nil, .held: return
        case .broke: throw ExitCode(1)
        case .notRecovered: throw ExitCode(2)
        case .notSteady: throw ExitCode(3)
        }
    }

    private func perform() async throws -> ExperimentReport.Verdict? {
        var experiment = try Experiment(file: file)
        experiment.seed = seed ?? experiment.seed
        let supervisor = SupervisorClient(folder: options.dataDirectory)
        let targets = try await experiment.targets(on: supervisor).joined(separator: ", ")
        StandardStream.output.print(
            "\(experiment.name): \(experiment.fault) on \(targets) for \(experiment.duration.text), seed \(experiment.seed)"
        )
        guard !dryRun else { return nil }
        // Detects an invalid path before the fault, and removes the report of an earlier run.
        try save(Data())
        let outcome = try await experiment.run(on: supervisor) { StandardStream.output.print("\($0)") }
        StandardStream.output.print(
            "Verdict: \(outcome.verdict.rawValue); \(outcome.failedRounds) of \(outcome.rounds) rounds failed during the fault."
        )
        try save(JSONEncoder.forPeople.encode(outcome) + [0x0A])
        return outcome.verdict
    }

    private func save(_ bytes: Data) throws {
        guard let report else { return }
        do {
            try bytes.write(to: URL(filePath: report))
        } catch {
            throw DeploymentError(.failed, "cannot write \(report): \(ErrorText.reason(error))")
        }
    }
}
