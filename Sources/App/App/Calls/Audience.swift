/// The callers that an exposed method admits.
public struct Audience: Sendable {
    let needsToken: Bool
    let scope: String?

    /// Everybody, with or without a token.
    public static let anyone: Audience = Audience(needsToken: false, scope: nil)
    /// Callers with a valid token. Others get 401.
    public static let users: Audience = Audience(needsToken: true, scope: nil)

    /// Callers whose token has this scope. Other users get 403.
    public static func scope(_ scope: String) -> Audience { Audience(needsToken: true, scope: scope) }
}

/// Rejects a call before its input is decoded.
struct AudienceCheck: RPCMiddleware {
    let audience: Audience

    func run<Answer: Sendable>(_ method: RPCSignature, _ call: @escaping @Sendable () async throws -> Answer)
        async throws -> Answer
    {
        if audience.needsToken { _ = try Caller.current.user }
        if let scope = audience.scope, Caller.current.scopes?.contains(scope) != true {
            throw Problem.forbidden("The access token lacks the scope \"\(scope)\".")
        }
        return try await call()
    }
}
