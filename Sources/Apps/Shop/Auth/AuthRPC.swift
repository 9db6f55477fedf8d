import ApusApp

enum AuthRPC {
    /// Takes a refresh token, and returns it with a new access token. It fails with 401 `invalid-refresh-token`.
    static let resume: RPCMethod<String, SessionTokens> = RPCMethod("shop.Auth.Resume", .idempotent)
    /// Ends the sessions that began with an earlier password.
    static let endSessions: RPCMethod<CredentialVersion, NoContent> = RPCMethod("shop.Auth.EndSessions", .idempotent)

    static func serving(_ sessions: SessionIssuer) -> RPCService {
        RPCService("shop.Auth") { service in
            service.on(resume) { try await sessions.resume($0) }
            service.on(endSessions) { version in
                try await sessions.endSessions(before: version)
                return NoContent()
            }
        }
    }
}
