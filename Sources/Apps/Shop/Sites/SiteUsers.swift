import ApusApp
import ApusCRDT
import ApusConsistency
import ApusPrimitives
import ApusRPC
import ApusSQL
import ApusSites
import Foundation
import Logging
import ServiceLifecycle

/// Gives every site every account, and knows where each was made: its home.
struct SiteUsers: Sendable {
    private struct Account: Codable {
        let home: String
        let name: String
        let email: String
        let passwordHash: String
        let createdAt: Int64
    }

    /// Takes the user's ID; answers no name for a user who has not been copied to this site yet.
    static let homeMethod = RPCMethod<String, String>("shop.SiteUsers.Home", .safe)
    static let migration = SQLMigration(
        "homes", group: "shop-site", statements: ["CREATE TABLE user_homes (id TEXT PRIMARY KEY, site TEXT NOT NULL)"])

    let replica: SiteReplica
    private let store: SiteRecords
    private let database: any SQLDatabase

    init(_ platform: ShopPlatform, at site: LocalSite) {
        database = platform.data.database
        store = platform.store(at: site) { [logger = platform.logger] id, value, incoming, change in
            value.merge(incoming)
            guard let bytes = value.values.first else { return }
            try Self.add(JSONDecoder().decode(Account.self, from: Data(bytes.array)), id, change.connection, logger)
        }
        replica = SiteReplica(store, id: platform.part.replicaID, at: site, logger: platform.logger)
    }

    func part(of platform: ShopPlatform) -> SitePart {
        let copying = RowSweep.services("copying users", of: platform.app, firstID: Identifiers.first) {
            try await publish(after: $0)
        }
        let rpc = RPCService("shop.SiteUsers") { $0.on(Self.homeMethod) { try await home(of: $0) } }
        return SitePart(replica: replica, services: [store] + copying, rpc: [rpc])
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

    private func publish(after last: String) async throws -> [String] {
        let rows = try await database.query(
            """
            SELECT id, name, email, password_hash, created_at, site FROM users LEFT JOIN user_homes USING (id)
            WHERE id > \(last) ORDER BY id LIMIT \(RowSweep.pageRows)
            """)
        try await withThrowingDiscardingTaskGroup { group in
            for row in rows where row["site"] == .null { group.addTask { try await publish(row) } }
        }
        return try rows.map { try $0.decode("id") }
    }

    private func publish(_ row: SQLRow) async throws {
        let (id, home): (String, String) = (try row.decode("id"), replica.site.name)
        let account = Account(
            home: home, name: try row.decode("name"), email: try row.decode("email"),
            passwordHash: try row.decode("password_hash"), createdAt: try row.decode("created_at"))
        let bytes = Bytes(try JSONEncoder().encode(account))
        try await store.update(id, .eventual) { value, change in
            if try Self.isNew(id, home: home, change.connection) { value.set(bytes, at: change.replica) }
        }
    }

    private static func isNew(_ id: String, home: String, _ connection: any SQLConnection) throws -> Bool {
        try connection.execute("INSERT INTO user_homes VALUES (\(id), \(home)) ON CONFLICT (id) DO NOTHING") == 1
    }

    /// Of two accounts that sites made for one address, the older keeps it.
    private static func add(_ account: Account, _ id: String, _ connection: any SQLConnection, _ logger: Logger) throws
    {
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
