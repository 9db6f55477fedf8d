import ArgumentParser
import Foundation
import Logging

struct RunCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run",
        abstract: "Start the shop (the default command).",
        discussion: """
            Starts each service on its own loopback port, registers it, and opens the gateway in front of them. Then it \
            prints the URL, and an order to copy and paste. Ctrl-C (SIGINT) or SIGTERM stops it gracefully: requests in \
            flight are completed, and open orders continue at the next start.

            All state is in the data directory: the databases, the mails and the registry. After a crash, start the \
            shop on the same directory, and it resumes. With --database, the rows are on PostgreSQL instead.

            Exit status: 0 after a signal; 1 if it cannot start (the port or the directory is in use, the directory is not \
            writable, or a file is damaged; one line says which); 64 for an invalid flag.

            With --endpoints, the registry, the settings and the revoked sessions are on a control plane (`apus server` \
            or etcd). Then the shop can run as multiple processes on one data directory, each with its own instances; \
            `shop cluster` starts all of them.

            With SHOP_FAULTS=1 in the environment, an operator can inject delays and failures into services \
            (docs/shop/shop.md).

            Examples:
              shop                                  everything, on http://127.0.0.1:8080
              shop --port 9000 --instances 2        two instances of each service
              shop --instances order=2,inventory=3  more instances of some services
              shop --only order,inventory           only these two services
              shop --only order --number 2 --endpoints http://127.0.0.1:2379
                                                    order-2, next to other processes
            """)

    @Option(
        help: ArgumentHelp(
            "The address on which the gateway listens.", discussion: "Environment: SHOP_HOST. Default: 127.0.0.1.",
            valueName: "address"))
    var host: String?

    @Option(
        help: ArgumentHelp(
            "The port of the gateway; 0 picks a free one.", discussion: "Environment: SHOP_PORT. Default: 8080.",
            valueName: "number"))
    var port: String?

    @OptionGroup var common: CommonOptions

    @Option(
        help: ArgumentHelp(
            "The data directory; created if missing.", discussion: "Environment: SHOP_DATA. Default: ./shop-data.",
            valueName: "directory"))
    var data: String?

    @Option(
        help: ArgumentHelp(
            "Run only these parts.",
            discussion: """
                Environment: SHOP_ONLY. Default: all of them: \(ShopPart.names). The gateway and the dashboard have to \
                be named too.
                """,
            valueName: "part,…"))
    var only: String?

    @Option(
        help: ArgumentHelp(
            "The number of instances of each service.",
            discussion: """
                1 to \(InstancePlan.maximum), or for some services: order=2,inventory=3. \
                Environment: SHOP_INSTANCES. Default: 1.
                """,
            valueName: "plan"))
    var instances: String?

    @Option(
        help: ArgumentHelp(
            "The number of the first instance in this process.",
            discussion:
                "1 to 999; order-2 is --only order --number 2. Needs --endpoints. Environment: SHOP_NUMBER. Default: 1.",
            valueName: "number"))
    var number: String?

    @Option(help: CommonOptions.corsHelp)
    var corsOrigins: String?

    @Option(
        help: ArgumentHelp(
            "The address on which the services listen, and other hosts call them.",
            discussion:
                "Without --mesh they trust every caller: use a private network. Environment: SHOP_INTERNAL_HOST. Default: 127.0.0.1.",
            valueName: "address"))
    var internalHost: String?

    @Option(
        help: ArgumentHelp(
            "The HTTP port of a single service. RPC uses this port + 1, and the mail service's log this port + 2.",
            discussion: "Environment: SHOP_INTERNAL_PORT. Default: 0, which picks free ones.", valueName: "number"))
    var internalPort: String?

    @Option(
        help: ArgumentHelp(
            "Appended to the names of the instances, such as the name of a pod.",
            discussion: "Environment: SHOP_NAME. Default: the --internal-host, unless that is the loopback.",
            valueName: "text"))
    var name: String?

    @Option(
        help: ArgumentHelp(
            "The log level; logs are JSON on standard error.",
            discussion: """
                One of \(Logger.Level.allCases.map(\.rawValue).joined(separator: ", ")). \
                Environment: SHOP_LOG_LEVEL. Default: notice.
                """,
            valueName: "level"))
    var logLevel: String?

    func validate() throws {
        _ = try settings()
    }

    func run() async throws {
        try await ShopProcess.run(settings())
    }

    private func settings() throws -> RunSettings {
        let flags: RunSettings.Given = RunSettings.Given(
            host: host, port: port, data: data, only: only, instances: instances, number: number, logLevel: logLevel,
            corsOrigins: corsOrigins, internalHost: internalHost, internalPort: internalPort, name: name)
        return try RunSettings(flags: common.added(to: flags), environment: ProcessInfo.processInfo.environment)
    }
}
