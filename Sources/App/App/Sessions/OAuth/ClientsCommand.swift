import ApusSecurity
import ArgumentParser

/// The command `clients`, which manages the OAuth clients of an `AuthStore`.
///
/// An `App` has it if one of its components has `AuthStore.migrations`.
struct ClientsCommand<A: App>: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "clients",
            abstract: "Register, list and remove OAuth clients, also while the application runs.",
            discussion: """
                Examples:
                  \(A.name) clients add Planner --redirect-uri https://planner.example/callback --scope read
                  \(A.name) clients add Report --client-credentials --scope read

                Exit status: 0 on success; 1 on failure (one line says why); 64 for an invalid flag.
                """, subcommands: [Add.self, List.self, Remove.self])
    }

    /// This command, or nothing for an application without the table.
    static var ifNeeded: [any ParsableCommand.Type] { component == nil ? [] : [Self.self] }

    private static var component: (any Component.Type)? { A.components.first { $0.hasAuthStore } }

    private static func withStore(_ body: (AuthStore) async throws -> Void) async throws {
        guard let component else { throw AppError("no component has `AuthStore.migrations`") }
        let location: DataLocation = try AppEnvironment(for: A.self).data.location
        let stored = try await StoredDatabase(component.schema, of: A.layout, at: location).followingMoves()
        defer { stored.close() }
        // Migrating here would keep an older version from starting again.
        guard try await stored.database.read({ try stored.tables($0).contains("oauth_clients") }) else {
            throw AppError("\(stored) has no table of clients; start this version of \(A.name) on it first")
        }
        try await body(AuthStore(database: stored.database))
    }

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

        @Option(help: "A scope that it may ask for; may be repeated.")
        var scope: [String] = []

        @Flag(name: .customLong("public"), help: "It cannot keep a secret: an app in a browser or on a device.")
        var isPublic: Bool = false

        @Flag(help: "It may get tokens for itself, without a user.")
        var clientCredentials: Bool = false

        @Flag(help: "It may introspect the access tokens of all clients.")
        var resourceServer: Bool = false

        func run() async throws {
            let (client, secret) = try registration()
            try await ClientsCommand.withStore {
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

        func run() async throws {
            var clients: [OAuthClient] = []
            try await ClientsCommand.withStore { clients = try await $0.clients() }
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

        func run() async throws {
            try await ClientsCommand.withStore { store in
                guard try await store.removeClient(id, now: WallClock.system.milliseconds) else {
                    throw AppError("there is no client '\(id)'; see `\(A.name) clients list`")
                }
            }
        }
    }
}
