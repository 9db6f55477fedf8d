import ApusApp
import ApusSecurity

/// Admits only merchants, and the programs that the operator has registered with the scope `merchant`.
struct MerchantGuard: Sendable {
    let verifier: TokenVerifier
    /// Takes a user's ID. The role is not in the token, so that its removal takes effect immediately.
    let isMerchant: @Sendable (String) async throws -> Bool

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
        guard try await isMerchant(user) else { throw Problem.forbidden("This account is not a merchant.") }
        return user
    }
}

extension MerchantGuard {
    init(in app: ComponentContext, verifier: TokenVerifier) {
        let users: Peer = app.optionalPeer(Users.self)
        self.init(verifier: verifier) { try await users.call(UserRPC.find, $0).user?.merchant == true }
    }
}
