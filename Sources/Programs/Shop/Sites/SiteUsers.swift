import ApusApp
import ApusCRDT
import ApusConsistency
import ApusPrimitives
import ApusSites
import Foundation

/// Replicates every account to every site, and records its home: the site at which it was created.
struct SiteUsers: Sendable {
    private struct Record: Codable, Equatable {
        let home: String
        let name: String
        let email: String
        let passwordHash: String
        let createdAt: Int64
        /// Nil stands for an account that has never changed.
        let state: Account.State?

        func account(_ id: String) -> Account {
            Account(
                id: id, name: name, email: email, encodedHash: passwordHash, createdAt: createdAt,
                state: state ?? Account.State())
        }
    }

    /// Takes a user's ID. It returns an empty name if the user has not been replicated to this site yet.
    static let homeMethod = RPCMethod<String, String>("shop.SiteUsers.Home", .safe)
    static let migration = SQLMigration(
        "homes", group: "shop-site", statements: ["CREATE TABLE user_homes (id TEXT PRIMARY KEY, site TEXT NOT NULL)"])

    private static let pageRows: Int = 256

    private let replica: SiteReplica
    private let database: any SQLDatabase
    private let jobs: AccountJobs
    private let store: SiteRecords

    init(_ app: ComponentContext, at site: LocalSite) {
        database = app.database
        jobs = AccountJobs(app: app)
        store = app.store(at: site) { [jobs] id, value, incoming, change in
            value.merge(incoming)
            let records: [Record] = try Self.records(in: value)
            guard let first = records.first else { return }
            try Self.add(first, id, change.connection, app.logger)
            let account: Account? = try Self.merge(records, into: id, change.connection, jobs)
            // A write that was concurrent with the deletion still has personal data.
            if account?.state.isDeleted == true, records.contains(where: { $0.state?.isDeleted != true }) {
                try app.enqueue(AccountJobs.replicate, id, in: change.connection)
            }
        }
        replica = SiteReplica(store, id: app.part.replicaID, at: site, logger: app.logger)
    }

    func serve(in app: ComponentContext) {
        app.every(.seconds(86_400), "reconcile-accounts") { try await reconcile() }
        app.serve(RPCService("shop.SiteUsers") { $0.on(Self.homeMethod) { try await home(of: $0) } })
        app.serve(replica)
    }

    private func home(of id: String) async throws -> String {
        let query: SQLQuery = "SELECT site FROM users LEFT JOIN user_homes USING (id) WHERE id = \(id)"
        var rows = try await database.query(query)
        if rows.isEmpty {
            await replica.catchUp()
            rows = try await database.query(query)
        }
        return try rows.first.map { try $0.decode(at: 0, as: String?.self) ?? replica.site.name } ?? ""
    }

    /// Publishes the accounts that no job has, such as those from before the shop was a site.
    private func reconcile() async throws {
        var last: String? = ""
        while let after = last {
            let rows: [SQLRow] = try await database.query(
                """
                SELECT id, site FROM users LEFT JOIN user_homes USING (id)
                WHERE id > \(after) ORDER BY id LIMIT \(Self.pageRows)
                """)
            try await withThrowingDiscardingTaskGroup { group in
                for row in rows {
                    let id: String = try row.decode("id")
                    if row["site"] != .null, try await !isBehindRecords(id) { continue }
                    group.addTask { try await publish(id) }
                }
            }
            last = try rows.last.map { try $0.decode("id", as: String.self) }
        }
    }

    /// Replaces the replicated records of an account with its current state.
    func publish(_ id: String) async throws {
        let site: String = replica.site.name
        try await store.update(id, .eventual) { value, change in
            let records: [Record] = try Self.records(in: value)
            guard let account = try Self.merge(records, into: id, change.connection, jobs) else { return }
            let home: String = records.first?.home ?? site
            _ = try Self.isNew(id, home: home, change.connection)
            // Each site resolves conflicts itself, so it needs the address of the sign-up.
            let email: String = account.state.isDeleted ? account.email : records.first?.email ?? account.email
            let record = Record(
                home: home, name: account.name, email: email, passwordHash: account.encodedHash,
                createdAt: account.createdAt, state: account.state)
            if records != [record] { value.set(Bytes(try JSONEncoder().encode(record)), at: change.replica) }
        }
    }

    /// Returns whether the replicated records of an account have a change that its row lacks.
    private func isBehindRecords(_ id: String) async throws -> Bool {
        try await store.view(id, .eventual) { value, connection in
            guard let account = try UserStore.accounts(ids: [id], on: connection).first else { return false }
            return try Self.merging(Self.records(in: value), into: account).state != account.state
        }.value
    }

    private static func records(in value: MVRegister<Bytes>) throws -> [Record] {
        try value.values.map { try JSONDecoder().decode(Record.self, from: Data($0.array)) }
    }

    private static func merging(_ records: [Record], into account: Account) -> Account {
        records.reduce(into: account) { $0.merge($1.account(account.id)) }
    }

    private static func merge(
        _ records: [Record], into id: String, _ connection: any SQLConnection, _ jobs: AccountJobs
    ) throws -> Account? {
        guard let old = try UserStore.accounts(ids: [id], on: connection).first else { return nil }
        let account: Account = merging(records, into: old)
        guard account != old else { return account }
        try UserStore.save(account, over: old, on: connection)
        try jobs.enqueueEffects(of: account, after: old, in: connection)
        return account
    }

    private static func isNew(_ id: String, home: String, _ connection: any SQLConnection) throws -> Bool {
        try connection.execute("INSERT INTO user_homes (id, site) VALUES (\(id), \(home)) ON CONFLICT (id) DO NOTHING")
            == 1
    }

    /// If two sites have created accounts for the same address, the older account keeps it.
    private static func add(_ account: Record, _ id: String, _ connection: any SQLConnection, _ logger: Logger) throws {
        func owner(of email: String) throws -> String? {
            try connection.queryValue("SELECT id FROM users WHERE email = \(email)")
        }
        guard try isNew(id, home: account.home, connection),
            try connection.queryOne("SELECT 1 FROM users WHERE id = \(id)") == nil
        else { return }
        var email = account.email
        if let other = try owner(of: email) {
            let younger = max(id, other)
            var spare = email
            while try owner(of: spare) != nil {
                spare.insert(contentsOf: "+\(younger.lowercased())", at: spare.lastIndex(of: "@") ?? spare.endIndex)
            }
            try connection.execute("UPDATE users SET email = \(spare) WHERE id = \(younger)")
            if younger == id { email = spare }
            logger.warning(
                "two sites made an account for one address; the younger account has another address now",
                metadata: ["older": "\(min(id, other))", "younger": "\(younger)"])
        }
        try connection.execute(
            """
            INSERT INTO users (id, name, email, password_hash, created_at)
            VALUES (\(id), \(account.name), \(email), \(account.passwordHash), \(account.createdAt))
            """)
    }
}
