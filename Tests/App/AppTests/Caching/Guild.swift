import ApusPrimitives

@testable import ApusApp

/// An application that caches the roles of its members.
struct Guild: App {
    typealias Roles = ComponentCache<String, String>

    static let components: [any Component.Type] = [Roster.self]
    static let table = SQLMigration("1", statements: ["CREATE TABLE members (name TEXT PRIMARY KEY, role TEXT)"])

    struct Member: Codable, UserKeyed {
        let name: String
        var role: String?

        var userKey: String { name }
    }

    struct Roster: Component {
        static let migrations = CacheTables.migrations + [table]
        static let get = RPCMethod<Member, Member>("Roster.Get", .safe)
        static let set = RPCMethod<Member, NoContent>("Roster.Set", .idempotent)
        /// The cache of one process, without a call that another replica could serve.
        static let own = Dependency<Locked<Roles?>>("roles") { _ in Locked(nil) }

        static func build(_ app: ComponentContext) throws {
            let roles: Roles = app.cache("roles", ttl: .seconds(3_600)) { try await app.database.role(of: $0) }
            try app.dependency(own).withLock { $0 = roles }
            app.expose(get, to: .anyone) { Member(name: $0.name, role: try await roles.value(for: $0.name)) }
            app.expose(set, to: .anyone) { member in
                try await app.database.transaction { try $0.setRole(member.role, of: member.name, invalidating: roles) }
                return NoContent()
            }
        }
    }
}

/// The same application with partitions.
struct PartitionedGuild: App {
    static let components: [any Component.Type] = [Roster.self]

    struct Roster: Component {
        static let migrations = Guild.Roster.migrations
        static let partitionKey: PartitionKey? = .user(tables: ["members": "name"])

        static func build(_ app: ComponentContext) throws { try Guild.Roster.build(app) }
    }
}

extension SQLDatabase {
    func role(of name: String) async throws -> String? {
        try await query("SELECT role FROM members WHERE name = \(name)").first?.decode(at: 0, as: String.self)
    }
}

extension SQLConnection {
    /// - Parameter roles: with nil, a cache that returns the old role shows that it has not loaded the key again.
    func setRole(_ role: String?, of name: String, invalidating roles: Guild.Roles?) throws {
        try execute("DELETE FROM members WHERE name = \(name)")
        if let role { try execute("INSERT INTO members VALUES (\(name), \(role))") }
        try roles?.invalidate(name, in: self)
    }
}
