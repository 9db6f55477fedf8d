import ApusSecurity
public import ArgumentParser

/// The command `clients`, which manages the OAuth clients of an `AuthStore`.
///
/// An `App` has it if one of its components has `AuthStore.migrations`.
public struct ClientsCommand<Source: OAuthClientSource>: ParsableCommand {
    /// The name, the help text and the subcommands.
    public static var configuration: CommandConfiguration {
        let examples: [String] = Source.clientExamples.map { "  \(Source.programName) clients add \($0)" }
        return CommandConfiguration(
            commandName: "clients",
            abstract: "Register, list and remove OAuth clients, also while \(Source.applicationTitle) runs.",
            discussion: """
                Examples:
                \(examples.joined(separator: "\n"))

                Exit status: 0 on success; 1 on failure (one line says why); 64 for an invalid flag.
                """, subcommands: [Add.self, List.self, Remove.self])
    }

    /// Creates the command for the argument parser.
    public init() {}

    struct Add: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "add",
                abstract: "Register a client, and print its ID and secret as JSON. The secret is shown only once.")
        }

        @Argument(help: "What the login page calls it.")
        var name: String

        @Option(help: ArgumentHelp("Where users return after the login; may be repeated.", valueName: "uri"))
        var redirectUri: [String] = []

        @Option(help: ArgumentHelp("What it may ask for: \(Source.scopeExamples); may be repeated."))
        var scope: [String] = []

        @Flag(name: .customLong("public"), help: "It cannot keep a secret: an app in a browser or on a device.")
        var isPublic: Bool = false

        @Flag(help: "It may get tokens for itself, without a user.")
        var clientCredentials: Bool = false

        @Flag(help: "It may introspect the access tokens of all clients.")
        var resourceServer: Bool = false

        @OptionGroup var source: Source

        func run() async throws {
            let (client, secret) = try registration()
            try await source.withStore {
                try await $0.add(client, now: WallClock.system.milliseconds)
            }
            print(#"{"client_id":"\#(client.id)""# + (secret.map { #","client_secret":"\#($0)""# } ?? "") + "}")
        }

        private func registration() throws -> (client: OAuthClient, secret: String?) {
            do {
                return try OAuthClient.register(
                    name: name, redirectURIs: redirectUri,
                    scopes: scope.flatMap { $0.split { $0 == " " || $0 == "," }.map(String.init) }, isPublic: isPublic,
                    actsAsItself: clientCredentials, isResourceServer: resourceServer)
            } catch {
                throw ValidationError(error.description)
            }
        }
    }

    struct List: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "list",
                abstract: "Print each client's ID, name, kind, scopes and redirect URIs, separated by tabs.")
        }

        @OptionGroup var source: Source

        func run() async throws {
            var clients: [OAuthClient] = []
            try await source.withStore { clients = try await $0.clients() }
            for client in clients {
                var kind = [client.isPublic ? "public" : "confidential"]
                if client.actsAsItself { kind.append("client-credentials") }
                if client.isResourceServer { kind.append("resource-server") }
                let lists = [kind, client.scopes, client.redirectURIs].map { $0.joined(separator: " ") }
                print(([client.id, client.name] + lists).joined(separator: "\t"))
            }
        }
    }

    struct Remove: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: "remove", abstract: "Remove a client, and revoke its grants.")
        }

        @Argument(help: "The ID of the client.")
        var id: String

        @OptionGroup var source: Source

        func run() async throws {
            try await source.withStore { store in
                guard try await store.removeClient(id, now: WallClock.system.milliseconds) else {
                    throw AppError("there is no client '\(id)'; see `\(Source.programName) clients list`")
                }
            }
        }
    }
}
