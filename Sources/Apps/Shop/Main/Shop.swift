import ApusObservability
import ApusText
import ArgumentParser

/// The reference order platform on Apus.
@main
struct Shop: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "shop",
        abstract: "An order platform on Apus: seven services, a gateway and a dashboard.",
        discussion: """
            `shop` alone starts all of it in one process and prints how to place an order; `shop cluster` starts it as \
            many processes. `shop audit` checks the books, `shop bench` the speed. `shop help run` and so on tell more.
            """,
        version: ApusVersion.text,
        subcommands: [
            RunCommand.self, ClusterCommand.self, AuditCommand.self, MoveCommand.self, BackupCommand.self,
            RestoreCommand.self, ClientsCommand.self, HealthCommand.self, LoadCommand.self,
        ],
        defaultSubcommand: RunCommand.self)

    static func main() async {
        FileLimit.raise()
        do {
            var command = try parseAsRoot()
            if var command = command as? any AsyncParsableCommand { try await command.run() } else { try command.run() }
        } catch  where exitCode(for: error) == .validationFailure {
            // Without the usage: a service manager shows the last line.
            StandardStream.error.print("shop: \(message(for: error))")
            exit(withError: ExitCode.validationFailure)
        } catch {
            exit(withError: error)
        }
    }
}
