import ApusApp
import Foundation

enum Role: String, Codable { case member, admin }

struct NewOrganisation: Codable { let name: String }
struct Organisation: Codable { let id: UUID, name: String }
struct Membership: Codable { let organisation: UUID, member: String, role: Role }
struct ByMember: Codable { let organisation: UUID, member: String }
struct OrganisationListing: Codable { let organisation: UUID, cursor: String?, limit: Int? }

/// The companies that send their staff to courses. Each has members with roles, and API keys for its own programs.
struct Organisations: Component {
    static let migrations: [SQLMigration] = [
        SQLMigration(
            "1 organisations",
            statements: [
                "CREATE TABLE organisations (id UUID NOT NULL PRIMARY KEY, name TEXT NOT NULL)",
                """
                CREATE TABLE members (
                    organisation UUID NOT NULL REFERENCES organisations, member TEXT NOT NULL, role TEXT NOT NULL,
                    PRIMARY KEY (organisation, member))
                """,
                """
                CREATE TABLE api_keys (
                    id UUID NOT NULL PRIMARY KEY, organisation UUID NOT NULL REFERENCES organisations, digest TEXT NOT NULL UNIQUE)
                """,
            ])
    ]
    static let create: RPCMethod<NewOrganisation, Organisation> = .init(
        "Organisations.Create", rest: "POST /organisations")
    static let listMembers: RPCMethod<OrganisationListing, SQLPage<Membership>> = .init(
        "Organisations.ListMembers", .safe, rest: "GET /organisations/{organisation}/members")
    static let setMember: RPCMethod<Membership, NoContent> = .init(
        "Organisations.SetMember", .idempotent, rest: "PUT /organisations/{organisation}/members/{member}")
    static let removeMember: RPCMethod<ByMember, NoContent> = .init(
        "Organisations.RemoveMember", .idempotent, rest: "DELETE /organisations/{organisation}/members/{member}")
    /// Returns the member's role, or no element for a stranger.
    static let roles: RPCMethod<ByMember, [Role]> = .init("Organisations.Roles", .safe)

    static func build(_ app: ComponentContext) {
        let tenants: Tenants = Tenants(in: app)

        app.expose(create, to: .users) { wanted in
            var errors = FieldErrors()
            errors.check((1...200).contains(wanted.name.count), "name", "must have 1 to 200 characters")
            try errors.throwIfAny()
            let new = Organisation(id: UUID(), name: wanted.name)
            let founder: String = try Caller.current.user
            try await app.database.transaction { sql in
                try sql.execute("INSERT INTO organisations (id, name) VALUES (\(new.id), \(new.name))")
                try sql.execute(upsert(Membership(organisation: new.id, member: founder, role: .admin)))
            }
            return new
        }
        app.expose(listMembers, to: tenants.members.or(tenants.keys)) { listing in
            try await app.database.page(
                "SELECT * FROM members WHERE organisation = \(listing.organisation)", orderedBy: [.ascending("member")],
                after: listing.cursor, limit: listing.limit)
        }
        app.expose(setMember, to: tenants.admins) { wanted in
            var errors = FieldErrors()
            errors.check(wanted.member.utf8.count <= 256, "member", "must have at most 256 bytes")
            try errors.throwIfAny()
            return try await change(wanted.organisation, by: upsert(wanted), in: app)
        }
        app.expose(removeMember, to: tenants.admins) { wanted in
            try await change(wanted.organisation, by: "DELETE FROM members WHERE \(matching(wanted))", in: app)
        }
        app.serve(roles) {
            try await app.database.query("SELECT role FROM members WHERE \(matching($0))", as: Role.self)
        }
        addKeys(to: app, for: tenants)
    }

    private static func matching(_ wanted: ByMember) -> SQLQuery {
        "organisation = \(wanted.organisation) AND member = \(wanted.member)"
    }

    private static func upsert(_ new: Membership) -> SQLQuery {
        """
        INSERT INTO members (organisation, member, role) VALUES (\(new.organisation), \(new.member), \(new.role))
        ON CONFLICT (organisation, member) DO UPDATE SET role = excluded.role
        """
    }

    /// Changes the members, unless that leaves nobody who can manage them.
    private static func change(_ organisation: UUID, by query: SQLQuery, in app: ComponentContext) async throws
        -> NoContent
    {
        try await app.database.transaction { sql in
            try sql.execute(query)
            let admins: Int? = try sql.queryValue(
                "SELECT COUNT(*) FROM members WHERE organisation = \(organisation) AND role = \(Role.admin)")
            guard admins != 0 else { throw Problem.conflict("An organisation needs an admin.") }
            return NoContent()
        }
    }
}
