import ApusApp

struct Credentials: Codable {
    let name: String
    let password: String
}

struct Accounts: Component {
    static let migrations: [SQLMigration] =
        AuthStore.migrations + [
            SQLMigration("1 users", statements: ["CREATE TABLE users (name TEXT PRIMARY KEY, hash TEXT NOT NULL)"])
        ]
    static let signUp: RPCMethod<Credentials, NoContent> = .init("Accounts.SignUp", rest: "POST /accounts")
    static let logIn: RPCMethod<Credentials, SessionTokens> = .init("Accounts.LogIn", rest: "POST /auth/login")

    static func build(_ app: ComponentContext) {
        let sessions: SessionIssuer = app.sessions()
        let passwords: PasswordHasher = PasswordHasher()
        app.expose(signUp, to: .anyone) { user in
            let hash: PasswordHash = try await passwords.hash(user.password)
            try await app.database.execute("INSERT INTO users VALUES (\(user.name), \(hash.encoded))")
            return NoContent()
        }
        app.expose(logIn, to: .anyone) { user in
            let hashes: [String] = try await app.database.query(
                "SELECT hash FROM users WHERE name = \(user.name)", as: String.self)
            let hash: PasswordHash? = hashes.first.flatMap { PasswordHash(encoded: $0) }
            guard try await passwords.verify(user.password, against: hash) else {
                throw Problem.unauthorized("Wrong password.")
            }
            return try await sessions.begin(for: user.name)
        }
    }
}
