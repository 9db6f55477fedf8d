import ApusApp

enum AuthRPC {
    /// Takes a refresh token, and returns it with a new access token. It fails with 401 `invalid-refresh-token`.
    static let resume: RPCMethod<String, SessionTokens> = RPCMethod("shop.Auth.Resume", .idempotent)
    /// Ends the sessions that began with an earlier password.
    static let endSessions: RPCMethod<CredentialVersion, NoContent> = RPCMethod("shop.Auth.EndSessions", .idempotent)
}
