import ApusSQL
import ApusSecurity

struct UserStore: Sendable {
    let database: any SQLDatabase
    /// Runs in the transaction of each sign-up or change, to enqueue its jobs. A new account has no earlier state.
    var didChange: @Sendable (_ account: Account, _ old: Account?, any SQLConnection) throws -> Void = { _, _, _ in }

    static let migrations = [
        SQLMigration(
            "users", group: "user",
            statements: [
                """
                CREATE TABLE users (
                    id TEXT PRIMARY KEY,
                    name TEXT NOT NULL,
                    email TEXT NOT NULL UNIQUE,
                    password_hash TEXT NOT NULL,
                    created_at BIGINT NOT NULL
                )
                """
            ]),
        accountsMigration,
    ]

    /// Inserts the account, and returns false if another user has the address.
    func insert(_ user: Account) async throws -> Bool {
        try await database.transaction { connection in
            let count: Int = try connection.execute(
                """
                INSERT INTO users (id, name, email, password_hash, created_at)
                VALUES (\(user.id), \(user.name), \(user.email), \(user.encodedHash), \(user.createdAt))
                ON CONFLICT (email) DO NOTHING
                """)
            if count == 1 { try didChange(user, nil, connection) }
            return count == 1
        }
    }

    func user(id: String) async throws -> Account? { try await users(ids: [id]).first }

    func users(ids: [String]) async throws -> [Account] {
        try await accounts(ids: ids).filter { !$0.state.isDeleted }
    }

    /// Replaces a hash, unless it has been replaced by another one meanwhile.
    func replacePasswordHash(of userID: String, from old: PasswordHash, to new: PasswordHash) async throws {
        let (old, new) = (old.encoded, new.encoded)
        try await database.execute(
            "UPDATE users SET password_hash = \(new) WHERE id = \(userID) AND password_hash = \(old)")
    }
}
