import ApusApp

enum AuthRPC {
    static let logIn: RPCMethod<UserAPI.VerifyRequest, Reply<SessionTokens>> = RPCMethod(
        "shop.Auth.LogIn", rest: "POST /auth/login", responseHeaders: ["Cache-Control"])
    /// Ends the caller's session, for a peer. Clients have the route that `app.sessions` adds.
    static let logOut: RPCMethod<NoContent, NoContent> = RPCMethod("shop.Auth.LogOut", .idempotent)
    /// Takes a refresh token, and returns it with a new access token. It fails with 401 `invalid-refresh-token`.
    static let resume: RPCMethod<String, SessionTokens> = RPCMethod("shop.Auth.Resume", .idempotent)
    /// Ends the sessions that began with an earlier password.
    static let endSessions: RPCMethod<CredentialVersion, NoContent> = RPCMethod("shop.Auth.EndSessions", .idempotent)
}
