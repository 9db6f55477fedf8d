/// A login or an OAuth grant. Ending it revokes all its tokens.
struct StoredSession: Decodable, Hashable, Sendable {
    let id: String
    let userID: String
    /// The expiry of its latest access token, in milliseconds since 1970.
    let accessExpiresAt: Int64
    var scopes: [String]?
}
