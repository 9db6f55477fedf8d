import ApusApp
import ApusSecurity

/// Admits only merchants, and the programs that the operator has registered with the scope `merchant`.
struct MerchantGuard: Sendable {
    let verifier: TokenVerifier
    /// The service that stores the roles. They are not in the token, so revoking a role takes effect immediately.
    let users: Peer

    /// Returns the ID of the user or the OAuth client that acts.
    ///
    /// - Throws: `Problem`: 401 without a valid token, 403 for anybody else, 503.
    func authorize(_ request: Request) async throws -> String {
        let scope: String = ShopScope.merchant.rawValue
        let claims: JWTClaims = try await verifier.claims(of: request)
        if let client = claims.clientID, client == claims.subject {
            guard claims.scopes?.contains(scope) == true else { throw verifier.insufficientScope(scope) }
            return client
        }
        // The scope is not enough: a login has all scopes, and any buyer can grant it to a client.
        let user: String = try await verifier.caller(of: request, needing: scope).user
        let account: UserAPI.UserResponse? = try await users.call(UserRPC.find, user).user
        guard account?.merchant == true else { throw Problem.forbidden("This account is not a merchant.") }
        return user
    }
}
