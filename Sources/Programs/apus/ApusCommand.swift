import ApusObservability
import ApusPrimitives
import ApusText
import ArgumentParser

@main
struct ApusCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apus",
        abstract: "Apus is a platform for building and running distributed services.",
        discussion: """
            Services are written with its Swift libraries, or in any language behind a sidecar. This program runs and \
            manages their infrastructure: an etcd-compatible control plane, an API gateway, a service mesh, a message \
            broker, telemetry and a process supervisor.

            `apus <subcommand> --help` describes a command. `apus --version` prints the version.
            """,
        groupedSubcommands: [
            CommandGroup(name: "Application", subcommands: [NewCommand.self, DevCommand.self]),
            CommandGroup(
                name: "Control plane",
                subcommands: [
                    ServerCommand.self, CtlCommand.self, ConfigShortcut.self, DialectsCommand.self, BenchCommand.self,
                ]),
            CommandGroup(name: "Traffic", subcommands: [GatewayCommand.self, SidecarCommand.self, MeshCommand.self]),
            CommandGroup(
                name: "Messaging and data", subcommands: [BrokerCommand.self, TopicShortcut.self, ShardsCommand.self]),
            CommandGroup(
                name: "Deployment",
                subcommands: [
                    UpCommand.self, PsCommand.self, ScaleCommand.self, RestartCommand.self, RollbackCommand.self,
                    StopCommand.self, StartCommand.self, ChaosCommand.self,
                ]),
            CommandGroup(
                name: "Observability",
                subcommands: [
                    ConsoleCommand.self, TopCommand.self, TraceCommand.self, LogsCommand.self, RulesCommand.self,
                    AnomalyCommand.self,
                ]),
            CommandGroup(name: "Site and edge", subcommands: [SiteCommand.self, DNSCommand.self, EdgeCommand.self]),
            CommandGroup(name: "Learning", subcommands: [LearnCommand.self]),
        ])

    static func main() async {
        let words = words(of: CommandLine.arguments)
        // ArgumentParser's own version flag would also intercept `apus server --version`.
        if words == ["--version"] { return print(ApusVersion.text) }
        do {
            var command: any ParsableCommand = try parseAsRoot(words)
            if var command = command as? any AsyncParsableCommand { try await command.run() } else { try command.run() }
        } catch {
            guard exitCode(for: error) == .failure, !(error is ExitCode) else { exit(withError: error) }
            // ArgumentParser would print the errors of libraries as they describe themselves.
            let explanation: String? = (error as? any ExplainableError)?.explanation
            StandardStream.error.print(explanation.map { "Error: \($0)" } ?? fullMessage(for: error))
            exit(withError: ExitCode.failure)
        }
    }

    /// Prepends the matching subcommand if the program is installed under the name of one of etcd's programs.
    static func words(of arguments: [String]) -> [String] {
        let commands = ["etcd": ["server"], "etcdctl": ["ctl"], "etcdutl": ["ctl"]]
        let name = arguments.first?.split(separator: "/").last.map(String.init) ?? ""
        return commands[name, default: []] + arguments.dropFirst()
    }
}

extension GoDuration {
    /// - Throws: `ValidationError`, which names the flag and gives the examples.
    static func value(_ text: String, of flag: String, examples: String = "30s or 5m") throws -> Duration {
        if let duration = parse(text) { return duration }
        throw ValidationError("\(flag): '\(text)' is not a duration such as \(examples)")
    }
}

extension AsyncParsableCommand {
    /// Every start needs all names, and the default's `String(describing:)` scans the program's conformances for each.
    static var _commandName: String {
        if let name = configuration.commandName { return name }
        let type: String = _typeName(Self.self, qualified: false)
        return String(type.map { $0.isUppercase ? "-\($0.lowercased())" : "\($0)" }.joined().dropFirst())
    }
}
