import ArgumentParser
import Foundation

/// The flags that put the data on PostgreSQL.
struct DatabaseOptions: ParsableArguments {
    /// The text of each as it came.
    struct Given: Sendable {
        var database: String?
        var replicas: [String] = []
        var keys: String?
    }

    @Option(
        help: ArgumentHelp(
            "The PostgreSQL database: postgres://user:password@host:5432/name.",
            discussion: """
                Prefer the environment, which other users cannot see: SHOP_DATABASE. A bare postgres:// stands for \
                DATABASE_URL or the PG… variables. Default: SQLite files in the data folder.
                """, valueName: "url"))
    var database: String?

    @Option(
        help: ArgumentHelp(
            "A streaming replica that serves reads; may be repeated.",
            discussion: "Environment: SHOP_REPLICAS, separated by spaces.", valueName: "url"))
    var replica: [String] = []

    @Option(
        help: ArgumentHelp(
            "The folder of payment.key and order.key.", discussion: "Environment: SHOP_KEYS. Default: the data folder.",
            valueName: "folder"))
    var keys: String?

    var given: Given { Given(database: database, replicas: replica, keys: keys) }
}

/// The flags of a command that works on the data of a shop.
struct DataOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The data folder.", discussion: "Environment: SHOP_DATA. Default: ./shop-data.", valueName: "folder"))
    var data: String?

    @OptionGroup var database: DatabaseOptions

    func settings() throws -> RunSettings {
        try RunSettings(
            flags: .init(data: data, database: database.given),
            environment: ProcessInfo.processInfo.environment.filter {
                ["SHOP_DATA", "SHOP_DATABASE", "SHOP_KEYS"].contains($0.key)
            })
    }
}
