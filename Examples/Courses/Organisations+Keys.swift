import ApusApp
import Foundation

/// Only its digest is stored, so this response is the only time that anybody sees the secret.
struct NewKey: Codable { let id: UUID, secret: String }
struct ByKey: Codable { let organisation: UUID, id: UUID }

/// The API keys of an organisation, which can read its members and bookings.
extension Organisations {
    static let createKey: RPCMethod<InOrganisation, NewKey> = .init(
        "Organisations.CreateKey", rest: "POST /organisations/{organisation}/keys")
    static let listKeys: RPCMethod<InOrganisation, [UUID]> = .init(
        "Organisations.ListKeys", .safe, rest: "GET /organisations/{organisation}/keys")
    static let revokeKey: RPCMethod<ByKey, NoContent> = .init(
        "Organisations.RevokeKey", .idempotent, rest: "DELETE /organisations/{organisation}/keys/{id}")
    /// Returns the organisation of the key with this digest.
    static let keyOwner: RPCMethod<String, UUID> = .init("Organisations.KeyOwner", .safe)

    static let callerPrefix: String = "key:"
    private static let secretPrefix: String = "courses_"
    private static let maxKeys: Int = 20

    /// The caller of a key is a machine whose ID is that of its organisation, after `callerPrefix`.
    static var keyLogin: LoginProvider {
        .verifier(calling: Self.self, userPrefix: callerPrefix) { token, organisations in
            guard token.hasPrefix(secretPrefix) else { return nil }
            return Caller(machine: try await organisations.call(keyOwner, Secrets.digest(token)).uuidString)
        }.sent(in: .header("X-API-Key"))
    }

    static func addKeys(to app: ComponentContext, for tenants: Tenants) {
        app.expose(createKey, to: tenants.admins) { owner in
            let key = NewKey(id: UUID(), secret: secretPrefix + Secrets.newToken())
            return try await app.database.transaction { sql in
                let count: Int? = try sql.queryValue(
                    "SELECT COUNT(*) FROM api_keys WHERE organisation = \(owner.organisation)")
                guard count ?? 0 < maxKeys else { throw Problem.conflict("An organisation can have \(maxKeys) keys.") }
                try sql.execute(
                    """
                    INSERT INTO api_keys (id, organisation, digest)
                    VALUES (\(key.id), \(owner.organisation), \(Secrets.digest(key.secret)))
                    """)
                return key
            }
        }
        app.expose(listKeys, to: tenants.admins) { owner in
            try await app.database.query(
                "SELECT id FROM api_keys WHERE organisation = \(owner.organisation) ORDER BY id", as: UUID.self)
        }
        app.expose(revokeKey, to: tenants.admins) { key in
            // The rule has checked only the organisation, so the query must keep to it.
            try await app.database.execute(
                "DELETE FROM api_keys WHERE organisation = \(key.organisation) AND id = \(key.id)")
            return NoContent()
        }
        app.serve(keyOwner) { digest in
            let query: SQLQuery = "SELECT organisation FROM api_keys WHERE digest = \(digest)"
            guard let owner = try await app.database.query(query, as: UUID.self).first else {
                throw Problem.unauthorized("The API key is unknown.")
            }
            return owner
        }
    }
}
