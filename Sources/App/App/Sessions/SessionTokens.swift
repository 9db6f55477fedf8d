/// The response to a login or a refresh, in the format of RFC 6749, 5.1.
public struct SessionTokens: Codable, Hashable, Sendable {
    /// A signed JWT.
    public let accessToken: String
    /// A secret that can be exchanged once for the next tokens.
    public let refreshToken: String
    /// Always `Bearer`.
    public let tokenType: String
    /// The lifetime of the access token, in seconds.
    public let expiresIn: Int64

    enum CodingKeys: String, CodingKey {
        case accessToken = "access_token"
        case refreshToken = "refresh_token"
        case tokenType = "token_type"
        case expiresIn = "expires_in"
    }
}
