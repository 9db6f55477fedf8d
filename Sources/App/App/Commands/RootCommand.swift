import ArgumentParser

extension App {
    /// Runs the command line of the application.
    @concurrent public static func main() async {
        await AppProcess.$application.withValue(Self.self) { await AppProcess.main(RootCommand<Self>.self) }
    }
}

struct RootCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        var root = CommandConfiguration(
            commandName: A.name,
            abstract: "An application with the components \(A.components.map { $0.name }.joined(separator: ", ")).",
            discussion: """
                All commands read these variables:
                  APUS_DATA           the data directory (./data)
                  DATABASE_URL        PostgreSQL, for all data and any number of replicas
                  BROKER_URL          RabbitMQ, for the events
                  REDIS_URL           Redis, to announce the invalidations of caches
                  APUS_ENDPOINTS      etcd or `apus server`, for the registry
                  APUS_HOST, PORT     the public address (127.0.0.1, 8080)
                  APUS_INTERNAL_HOST  the private address, or auto (127.0.0.1)
                  APUS_SECRET         the secret of the private ports, if they share no data
                  APUS_INSTANCE       the name of this process among its replicas
                  APUS_JWT_ISSUER     the issuer of access tokens

                Exit status: 0 on success, 64 for an invalid argument or variable, and 1 for any other error.
                """,
            subcommands: [
                AppRunCommand<A>.self, TokenCommand<A>.self, SagasCommand<A>.self, BackupCommand<A>.self,
                RestoreCommand<A>.self, AppReshardCommand<A>.self, AppPartitionsCommand<A>.self,
                MoveCommand<A>.self, ManifestCommand<A>.self, HealthCommand<A>.self, DescribeCommand<A>.self,
                EventsCommand<A>.self, ContractCommand<A>.self, OpenAPICommand<A>.self, SecretCommand<A>.self,
            ] + ClientsCommand<A>.ifNeeded)
        for own in A.extensions { own.configure(&root) }
        root.defaultSubcommand = root.subcommands.first
        root.subcommands += A.commands
        return root
    }

    func validate() throws { try A.validate() }
}

private struct TokenCommand<A: App>: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "token", abstract: "Print an access token, for development only.",
            discussion: """
                It is valid for seven days, in processes that have this data directory or APUS_DEV_KEY, have no APUS_JWT_ISSUER, \
                and have APUS_DEV_TOKENS=1, as under `apus dev`. Without a login of its own, an application on the loopback \
                accepts it too.
                """)
    }

    @Argument(help: "The user.") var user: String
    @Option(help: "A scope; may be repeated.") var scope: [String] = []

    func run() throws {
        guard !user.isEmpty else { throw AppError.invalid("the user is empty") }
        let tokens = try AppEnvironment(for: A.self).developmentTokens
        if tokens.givenKey == nil { try DataDirectory(A.layout, at: tokens.directory) }
        print(try tokens.issue(user: user, scopes: scope))
    }
}

private struct HealthCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "health", abstract: "Check that the process with these variables is ready.")
    }

    func run() async throws {
        let settings = try AppEnvironment(for: A.self).publicHost
        guard settings.port != 0 else { throw AppError.invalid("APUS_PORT: a health check needs a fixed port") }
        try await AppProcess.checkReadiness(at: settings.localURL(port: settings.port))
    }
}

private struct DescribeCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "describe", abstract: "Print the components, routes and secret names as JSON.")
    }

    func run() async throws {
        print(String(decoding: try JSONCoding.encode(await A.describe(secrets: .current)), as: UTF8.self))
    }
}

extension HostSettings {
    package func localURL(port: Int) -> String {
        AppProcess.url(host: host, port: port, scheme: tls == nil ? "http" : "https")
    }
}
