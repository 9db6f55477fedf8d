import ApusSQL

extension UserStore {
    static let accountsMigration = SQLMigration(
        "accounts", group: "user-accounts",
        statements: [
            // It holds `Account.State` as JSON, or null until the first change.
            "ALTER TABLE users ADD COLUMN state TEXT",
            """
            CREATE TABLE account_jobs (
                user_id TEXT NOT NULL,
                kind TEXT NOT NULL,
                id TEXT NOT NULL,
                requested_at BIGINT NOT NULL,
                due_at BIGINT NOT NULL,
                address_digest TEXT,
                PRIMARY KEY (user_id, kind)
            )
            """,
        ])

    private static let selectAccounts: SQLQuery = "SELECT id, name, email, password_hash, created_at, state FROM users"

    func account(email: String) async throws -> Account? {
        try await database.query("\(Self.selectAccounts) WHERE email = \(email)").first.map(Self.decode)
    }

    /// Returns the accounts that are known, including deleted ones.
    func accounts(ids: [String]) async throws -> [Account] {
        try await database.read { try Self.accounts(ids: ids, on: $0) }
    }

    static func accounts(ids: [String], on connection: any SQLConnection) throws -> [Account] {
        try connection.query(each: ids) { "\(selectAccounts) WHERE id = \($0)" }.joined().map(decode)
    }

    func merchants() async throws -> [Account] {
        try await database.query(#"\#(Self.selectAccounts) WHERE state LIKE '%"isMerchant":true%' ORDER BY email"#)
            .map(Self.decode)
    }

    /// Changes an account in one transaction and returns it, or returns nil if it is unknown or deleted.
    func update(_ id: String, _ change: @escaping @Sendable (inout Account) throws -> Void) async throws
        -> Account?
    {
        try await database.transaction { connection in
            guard let old = try Self.accounts(ids: [id], on: connection).first, !old.state.isDeleted else { return nil }
            var account: Account = old
            try change(&account)
            guard account != old else { return account }
            try Self.save(account, over: old, on: connection)
            try didChange(account, old, connection)
            return account
        }
    }

    static func save(_ account: Account, over old: Account, on connection: any SQLConnection) throws {
        try connection.execute(
            """
            UPDATE users SET name = \(account.name), email = \(account.email), password_hash = \(account.encodedHash),
                state = \(json: account.state) WHERE id = \(account.id)
            """)
        if account.state.isDeleted { try passOn(old.email, on: connection) }
    }

    /// Gives a freed address to the account that a merge renamed for it: a sign-up can reach a replica before the deletion.
    private static func passOn(_ email: String, on connection: any SQLConnection) throws {
        guard let at = email.lastIndex(of: "@") else { return }
        let prefix: String = "\(email[..<at])+"
        let domain = String(email[at...])
        try connection.execute(
            """
            UPDATE users SET email = \(email)
            WHERE id = (SELECT MIN(id) FROM users WHERE email = \(prefix) || LOWER(id) || \(domain))
            """)
    }

    private static func decode(_ row: SQLRow) throws -> Account {
        Account(
            id: try row.decode("id"), name: try row.decode("name"), email: try row.decode("email"),
            encodedHash: try row.decode("password_hash"), createdAt: try row.decode("created_at"),
            state: try row.decode("state", as: Account.State?.self) ?? Account.State())
    }
}
