import ApusApp

/// A user as others see them.
struct Profile: Codable {
    let username: String
    @Nullable var bio: String?
    @Nullable var image: String?
    /// Whether the caller follows this user.
    let following: Bool

    /// Returns the columns of a profile, for a query that includes the table `users`.
    static func columns(for reader: Int?) -> SQLQuery {
        """
        users.username, users.bio, users.image,
        EXISTS (SELECT 1 FROM follows WHERE follower_id = \(reader) AND followed_id = users.id) AS following
        """
    }
}

struct ByUsername: Codable { let username: String }
struct ProfileResponse: Codable { let profile: Profile }

extension Blog {
    static let followTable: SQLMigration = .init(
        "2 follows",
        statements: [
            """
            CREATE TABLE follows (
                follower_id BIGINT NOT NULL REFERENCES users (id), followed_id BIGINT NOT NULL REFERENCES users (id),
                PRIMARY KEY (follower_id, followed_id))
            """
        ])

    static let getProfile: RPCMethod<ByUsername, ProfileResponse> = .init(
        "Profiles.Get", .safe, rest: "GET /api/profiles/{username}")
    static let follow: RPCMethod<ByUsername, ProfileResponse> = .init(
        "Profiles.Follow", .idempotent, rest: "POST /api/profiles/{username}/follow")
    static let unfollow: RPCMethod<ByUsername, ProfileResponse> = .init(
        "Profiles.Unfollow", .idempotent, rest: "DELETE /api/profiles/{username}/follow")

    static func exposeProfiles(_ app: ComponentContext) {
        app.expose(getProfile, to: .anyone) { input in
            let reader: Int? = Caller.current.readerID
            return try await app.database.read { sql in try sql.profile(of: input.username, for: reader) }
        }
        app.expose(follow, to: .users) { input in
            let user: Int = try Caller.current.userID
            return try await app.database.transaction { sql in
                try sql.execute(
                    """
                    INSERT INTO follows (follower_id, followed_id)
                    SELECT \(user), id FROM users WHERE username = \(input.username) ON CONFLICT DO NOTHING
                    """)
                return try sql.profile(of: input.username, for: user)
            }
        }
        app.expose(unfollow, to: .users) { input in
            let user: Int = try Caller.current.userID
            return try await app.database.transaction { sql in
                try sql.execute(
                    """
                    DELETE FROM follows
                    WHERE follower_id = \(user) AND followed_id = (SELECT id FROM users WHERE username = \(input.username))
                    """)
                return try sql.profile(of: input.username, for: user)
            }
        }
    }
}

extension SQLConnection {
    fileprivate func profile(of username: String, for reader: Int?) throws -> ProfileResponse {
        let query: SQLQuery = "SELECT \(Profile.columns(for: reader)) FROM users WHERE username = \(username)"
        guard let profile = try queryOne(query, as: Profile.self) else { throw Problem.missing("profile") }
        return ProfileResponse(profile: profile)
    }
}
