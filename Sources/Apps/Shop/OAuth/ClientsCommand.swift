import ApusApp
import ApusRuntime
import ApusSQL
import ApusSecurity
import ArgumentParser

struct ClientsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clients", abstract: "Register, list and remove OAuth clients, also while the shop runs.",
        discussion: """
            Examples:
              shop clients add "Gift planner" --redirect-uri https://gifts.example/callback --scope cart
              shop clients add "Phone app" --public --redirect-uri com.example.app:/callback --scope "cart orders"
              shop clients add "Nightly report" --client-credentials --scope reports

            Exit status: 0 on success; 1 on failure (one line says why); 64 for an invalid flag.
            """, subcommands: [Add.self, List.self, Remove.self])

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Register a client, and print its ID and secret as JSON. The secret is shown only once.")

        @Argument(help: "What the login page calls it.")
        var name: String

        @Option(help: ArgumentHelp("Where users return after the login; may be repeated.", valueName: "uri"))
        var redirectUri: [String] = []

        @Option(help: "What it may ask for: profile, cart, orders, or a scope of your own services; may be repeated.")
        var scope: [String] = []

        @Flag(name: .customLong("public"), help: "It cannot keep a secret: an app in a browser or on a device.")
        var isPublic = false

        @Flag(help: "It may get tokens for itself, without a user.")
        var clientCredentials = false

        @Flag(help: "It may introspect the access tokens of all clients.")
        var resourceServer = false

        @OptionGroup var source: DataOptions

        func run() async throws {
            let (client, secret) = try registration()
            try await ClientsCommand().withStore(source) {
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
        static let configuration = CommandConfiguration(
            abstract: "Print each client's ID, name, kind, scopes and redirect URIs, separated by tabs.")

        @OptionGroup var source: DataOptions

        func run() async throws {
            for client in try await ClientsCommand().withStore(source, { try await $0.clients() }) {
                var kind = [client.isPublic ? "public" : "confidential"]
                if client.actsAsItself { kind.append("client-credentials") }
                if client.isResourceServer { kind.append("resource-server") }
                let lists = [kind, client.scopes, client.redirectURIs].map { $0.joined(separator: " ") }
                print(([client.id, client.name] + lists).joined(separator: "\t"))
            }
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Remove a client, and revoke its grants.")

        @Argument(help: "The ID of the client.")
        var id: String

        @OptionGroup var source: DataOptions

        func run() async throws {
            try await ClientsCommand().withStore(source) { store in
                guard try await store.removeClient(id, now: WallClock.system.milliseconds) else {
                    throw AppError("there is no client '\(id)'; see `shop clients list`")
                }
            }
        }
    }

    private func withStore<T>(_ source: DataOptions, _ body: (AuthStore) async throws -> T) async throws -> T {
        let settings = try source.settings()
        return try await reportingFailure {
            let site = try await StoredDatabase(ShopPart.auth.schema, of: .shop, at: settings.location).followingMoves()
            defer { site.close() }
            // Migrating here would keep an older shop from starting again.
            guard try await site.database.read({ try site.tables($0).contains("oauth_clients") }) else {
                throw AppError("\(site) has no table of clients; start this version of the shop on it first")
            }
            return try await body(AuthStore(database: site.database))
        }
    }
}
