import ApusObservability
import ArgumentParser

/// The operator's command line.
@main
struct ApusCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "apus",
        abstract: "The control plane of Apus: one to seven nodes that speak the etcd v3 API.",
        discussion: """
            `apus server` starts a node, with etcd's flags. `apus server --help` lists them, and shows how to start one node \
            or three. `apus --version` prints the version.
            """,
        subcommands: [
            ServerCommand.self, DialectsCommand.self, GatewayCommand.self, SidecarCommand.self, CtlCommand.self,
            BrokerCommand.self, DNSCommand.self,
            ConsoleCommand.self, TopCommand.self, TraceCommand.self, LogsCommand.self, BenchCommand.self,
            LearnCommand.self, RulesCommand.self, AnomalyCommand.self, UpCommand.self, PsCommand.self,
            ScaleCommand.self, RestartCommand.self, StopCommand.self, StartCommand.self, ChaosCommand.self,
            MeshCommand.self, ShardsCommand.self, SiteCommand.self, EdgeCommand.self,
        ])

    static func main() async {
        let words = words(of: CommandLine.arguments)
        // Not ArgumentParser's own flag, which would also answer `apus server --version`.
        if words == ["--version"] { print(ApusVersion.text) } else { await main(words) }
    }

    /// Installed in the place of one of etcd's programs, by a link or a copy, it does what that did.
    static func words(of arguments: [String]) -> [String] {
        let commands = ["etcd": ["server"], "etcdctl": ["ctl"], "etcdutl": ["ctl"]]
        let name = arguments.first?.split(separator: "/").last.map(String.init) ?? ""
        return commands[name, default: []] + arguments.dropFirst()
    }
}
