import ApusRPC
import ApusSecurity

/// Who calls: what a checked access token says.
struct Caller: Hashable, Sendable {
    let userID: String
    let sessionID: String
    /// What an OAuth client may do for the user; nil for the user's own login, which may do everything.
    var scopes: [String]?
}

/// Decides at every service whether an access token is accepted: signature, claims, and that its session has not ended.
struct TokenVerifier: Sendable {
    let revocations: Revocations
    private let publicURL: PublicURL?
    private var tokens: JWTVerifier

    /// - Parameter publicURL: the issuer of OAuth tokens; nil accepts none.
    init(keys: PublishedKeys, revocations: Revocations, clock: WallClock, publicURL: PublicURL? = nil) {
        self.publicURL = publicURL
        self.revocations = revocations
        tokens = JWTVerifier(issuer: ShopTokens.issuer, audiences: [ShopTokens.audience], keys: keys, clock: clock)
        tokens.algorithms = [.es256]
        tokens.requiresAccessTokenHeader = true
    }

    /// - Parameter authorization: the values of the Authorization fields of a request.
    /// - Throws: `Problem`: 400 for several, 401 saying what is wrong, 403 without a user, 503 when it cannot be
    ///   decided; `CancellationError`.
    func caller(authorization: [String]) async throws -> Caller {
        guard let first = authorization.first else { throw Problem.tokenMissing }
        guard authorization.count == 1 else { throw Self.severalTokens }
        guard let token = AuthorizationHeader.bearerToken(in: first) else { throw Problem.tokenMissing }
        return try await caller(token: token)
    }

    func caller(token: String) async throws -> Caller {
        do {
            return try await verify(token)
        } catch let refusal as TokenRefusal {
            throw Problem.invalidToken(refusal.detail)
        } catch is PublishedKeys.Unavailable {
            throw Problem.unavailable(
                "The access token cannot be verified at the moment: the signing keys are unavailable.",
                policy: "token-check",
                retryAfter: .seconds(1))
        } catch is Revocations.Unavailable {
            throw Problem.unavailable(
                "The access token cannot be verified at the moment: the revoked sessions are unavailable.",
                policy: "token-check",
                retryAfter: .seconds(1))
        }
    }

    /// RFC 6750, 3.1: a request is malformed that says twice who calls.
    private static let severalTokens = Problem(
        "invalid-request", status: 400, title: "Invalid Request",
        detail: "There is more than one Authorization header.",
        headers: ["WWW-Authenticate": #"Bearer realm="shop", error="invalid_request""#])

    private func claims(of token: String) async throws -> JWTClaims {
        // The shop's own tokens need no look-up of the public URL. Any other is decided below.
        if let claims = try? tokens.remembered(token) { return claims }
        var tokens = tokens
        if let publicURL { tokens.issuers.append(try await publicURL.text) }
        return try await tokens.verify(token)
    }

    private func verify(_ token: String) async throws -> Caller {
        let claims = try await claims(of: token)
        guard let userID = claims.subject, Identifiers.isRecordID(userID), let sessionID = claims["sid"],
            Identifiers.isRecordID(sessionID)
        else { throw TokenRefusal.malformed }
        guard try await !revocations.contains(sessionID: sessionID) else { throw TokenRefusal.revoked }
        guard claims.clientID != userID else { throw Problem.forbidden("This access token does not belong to a user.") }
        let scopes = claims.issuer == ShopTokens.issuer ? nil : claims.scopes ?? []
        return Caller(userID: userID, sessionID: sessionID, scopes: scopes)
    }
}
