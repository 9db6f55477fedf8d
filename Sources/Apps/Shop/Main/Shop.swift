import ApusApp
import ApusObservability
import ApusShopLoad
import ArgumentParser

/// The reference order platform on Apus.
@main
struct Shop: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "shop",
        abstract: "An order platform on Apus: seven services, a gateway and a dashboard.",
        discussion: """
            `shop` alone starts all of it in one process and prints how to place an order; `shop cluster` starts it as \
            many processes. `shop audit` checks the data, and `shop bench` measures the speed. See `shop help <subcommand>`.
            """,
        version: ApusVersion.text,
        subcommands: [
            RunCommand.self, ClusterCommand.self, AuditCommand.self, MoveCommand.self, BackupCommand.self,
            RestoreCommand.self, ReshardCommand.self, PartitionsCommand.self, ClientsCommand<DataOptions>.self,
            SagasCommand<DataOptions>.self,
            OrdersCommand.self, MerchantsCommand.self, HealthCommand.self,
            ProductsCommand.self, LoadCommand.self,
        ],
        defaultSubcommand: RunCommand.self)

    static func main() async { await AppProcess.main(Self.self) }
}
