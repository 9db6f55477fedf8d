import ApusApp
import Foundation

struct Credentials: Codable { let email: String, password: String }

/// Signs users up and logs them in. A user's ID is the mail address in lowercase.
struct Accounts: Component {
    struct User: Decodable { let hash: String, isAdmin: Bool }

    static let migrations: [SQLMigration] = AuthStore.migrations + [users]
    static let users: SQLMigration = .init(
        "1 users",
        statements: ["CREATE TABLE users (email TEXT PRIMARY KEY, hash TEXT NOT NULL, is_admin BOOLEAN NOT NULL)"])
    static let hasher: Dependency<PasswordHasher> = .init("hasher") { _ in PasswordHasher() }
    static let signUp: RPCMethod<Credentials, NoContent> = .init("Accounts.SignUp", rest: "POST /accounts")
    static let logIn: RPCMethod<Credentials, SessionTokens> = .init("Accounts.LogIn", rest: "POST /auth/login")

    static func build(_ app: ComponentContext) throws {
        let sessions: SessionIssuer = app.sessions()
        let passwords: PasswordHasher = try app.dependency(hasher)

        app.expose(signUp, to: .anyone) { given in
            var errors = FieldErrors()
            errors.check(isAddress(given.email), "email", "must be a mail address")
            errors.check(given.password.count >= 12, "password", "must have at least 12 characters")
            try errors.throwIfAny()
            try await app.database.execute(insert(given.email, passwords.hash(given.password), isAdmin: false))
            return NoContent()
        }
        app.expose(logIn, to: .anyone) { given in
            let email: String = given.email.lowercased()
            let query: SQLQuery = "SELECT hash, is_admin FROM users WHERE email = \(email)"
            let user: User? = try await app.database.query(query, as: User.self).first
            // The check takes as long without a user, so its time does not reveal who has an account.
            let hash: PasswordHash? = user.flatMap { PasswordHash(encoded: $0.hash) }
            guard try await passwords.verify(given.password, against: hash), let user else {
                throw Problem.unauthorized("The address or the password is wrong.")
            }
            return try await sessions.begin(for: email, scopes: user.isAdmin ? ["admin"] : nil)
        }
        // Hashing is slow on purpose, and the rate keeps a client from guessing passwords.
        app.configure(signUp, maxBodyBytes: 1_024, timeout: .seconds(30), rate: .init(permits: 10, per: .seconds(600)))
        app.configure(logIn, maxBodyBytes: 1_024, timeout: .seconds(30), rate: .init(permits: 10, per: .seconds(60)))
    }

    static func isAddress(_ text: String) -> Bool {
        text.wholeMatch(of: /[A-Za-z0-9._+\-]{1,64}@[A-Za-z0-9.\-]{1,128}/) != nil
    }

    /// An address that is taken violates the primary key, which a client gets as 409.
    static func insert(_ email: String, _ hash: PasswordHash, isAdmin: Bool) -> SQLQuery {
        "INSERT INTO users (email, hash, is_admin) VALUES (\(email.lowercased()), \(hash.encoded), \(isAdmin))"
    }
}

/// It promotes no existing account, since anybody may have signed up with that address.
struct AddAdmin: AppCommand {
    static let configuration: CommandConfiguration = .init(abstract: "Create an administrator, and print the password.")
    @Argument var email: String

    func run(_ app: AppContext) async throws {
        guard Accounts.isAddress(email) else { throw AppError("'\(email)' is not a mail address") }
        let password: String = UUID().uuidString
        let hash: PasswordHash = try await app.dependency(Accounts.hasher).hash(password)
        try await app.database(of: Accounts.self).execute(Accounts.insert(email, hash, isAdmin: true))
        app.print(password)
    }
}
