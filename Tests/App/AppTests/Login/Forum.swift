import ApusTesting

/// An application with long sessions, tokens in every place, and partitioned boards that only their members may use.
struct Forum: App {
    static let components: [any Component.Type] = [Accounts.self, Boards.self]
    static let servesJSONRPC = true
    static let cors = CORSSettings(origins: ["https://app.example"], allowsCredentials: true)
    static let login: [LoginProvider] = [
        .sessions(of: Accounts.self).sent(in: .authorization(scheme: "Token"), .cookie("session")),
        .verifier(userPrefix: "key:") { token in
            token.hasPrefix("key-") ? Caller(machine: token, claims: ["board": String(token.dropFirst(4))]) : nil
        }.sent(in: .header("X-API-Key")),
    ]

    struct InBoard: Codable { let key: String }

    struct Post: Codable, PartitionKeyed {
        var text: String?
        let key: String

        init(board: String) { key = board }

        var partitionKey: String { key }
    }

    struct Accounts: Component {
        static let migrations = AuthStore.migrations
        static let logIn = RPCMethod<String, SessionTokens>("Accounts.LogIn")
        static let token = RPCMethod<NoContent, String>("Accounts.Token", .safe, rest: "GET /token")
        static let visit = RPCMethod<NoContent, String>("Accounts.Visit", rest: "POST /visits")

        static func build(_ app: ComponentContext) {
            let sessions = app.sessions { $0.lifetimes = { TokenLifetimes(accessSeconds: 30 * 86_400) } }
            let unbanned = Audience.users.where("not banned") { (_: NoContent) in Caller.current.subject != "troll" }
            app.expose(logIn, to: .anyone) { try await sessions.begin(for: $0) }
            app.expose(token, to: unbanned) { _ in try Caller.current.revealToken() }
            app.expose(visit, to: .anyone) { _ in Caller.current.description }
        }
    }

    struct Boards: Component {
        static let partitionKey: PartitionKey? = .input(tables: ["members": "board"])
        static let migrations =
            StreamTables.migrations + [
                SQLMigration(
                    "1",
                    statements: [
                        "CREATE TABLE members (board TEXT NOT NULL, member TEXT NOT NULL, PRIMARY KEY (board, member))"
                    ])
            ]
        static let join = RPCMethod<Post, NoContent>("Boards.Join", .idempotent)
        static let post = RPCMethod<Post, String>("Boards.Post", .idempotent, rest: "PUT /boards/{key}")

        static func build(_ app: ComponentContext) {
            let members = Audience.users.where("member of the board") { (input: InBoard) in
                let all = try await app.database.query(
                    "SELECT member FROM members WHERE board = \(input.key)", as: String.self)
                guard !all.isEmpty else { throw Problem.notFound("There is no such board.") }
                return try all.contains(Caller.current.user)
            }
            let keys = Audience.machines.where("key of the board") { (input: InBoard) in
                Caller.current.claims["board"] == input.key
            }
            app.expose(join, to: .users) { input in
                try await app.database.execute(
                    "INSERT INTO members VALUES (\(input.key), \(Caller.current.user)) ON CONFLICT DO NOTHING")
                return NoContent()
            }
            app.expose(post, to: members.or(keys).or(.scope("admin"))) { _ in try Caller.current.user }
            app.router(for: members.or(keys)).group("/boards/:key").get("export") { _, _ in try Caller.current.user }
            app.upload("PUT /boards/{key}/logo", to: members, maxBodyBytes: 100) { _, _ in "stored" }
            _ = app.stream("GET /boards/{key}/news", as: String.self, to: members) { (input: Post) in input.key }
        }
    }
}
