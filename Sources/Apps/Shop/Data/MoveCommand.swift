import ApusApp
import ArgumentParser
import Foundation

struct MoveCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "move",
        abstract: "Move the data of a shop from files to PostgreSQL or back, also while it runs.",
        discussion: """
            Moves one service after the other. Its writes pause while its rows are copied and compared; then its running \
            instances continue at the new location. If a move is interrupted, the shop keeps running; run it again to complete it.

            The keys and the registry stay in the data directory. Running processes must be of this version, and able to \
            use the address that is given here.

            Partitions that have a location of their own stay there. A move is rejected during a resharding.

            Exit status: 0 if all data is at the new location; 1 if not (one line says why); 64 for an invalid flag.

            Examples:
              shop move --from shop-data --to postgres://shop@db.example/shop
              shop move --from postgres://shop@db.example/shop --to shop-data
            """)

    @Option(help: ArgumentHelp("A data directory, or a postgres:// URL.", valueName: "place"))
    var from: String

    @Option(help: ArgumentHelp("An empty location, or one that this data has left.", valueName: "place"))
    var to: String

    @Option(
        help: ArgumentHelp(
            "The directory of payment.key and order.key.",
            discussion: "Environment: SHOP_KEYS. Default: that of --from.",
            valueName: "directory"))
    var keys: String?

    func run() async throws {
        let keys = RunSettings.pick(keys, "--keys", ProcessInfo.processInfo.environment, "SHOP_KEYS", exactly: true)
        try await reportingFailure {
            try await DataLayout.shop.move(
                from: DataLocation(from, from: "--from"), to: DataLocation(to, from: "--to"),
                keys: keys.map { URL(filePath: $0.text) }, report: ClusterProcess.write)
        }
    }
}
