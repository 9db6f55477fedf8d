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
final class TokenVerifier: Sendable {
    let revocations: Revocations
    private let publicURL: PublicURL?
    private let tokens: JWTVerifier

    /// - Parameter publicURL: the issuer of OAuth tokens; nil accepts none.
    init(keys: PublishedKeys, revocations: Revocations, clock: WallClock, publicURL: PublicURL? = nil) {
        self.publicURL = publicURL
        self.revocations = revocations
        var tokens = JWTVerifier(issuer: ShopTokens.issuer, audiences: [ShopTokens.audience], keys: keys, clock: clock)
        tokens.algorithms = [.es256]
        tokens.requiresAccessTokenHeader = true
        self.tokens = tokens
    }

    /// - Parameter authorization: the values of the Authorization fields of a request.
    /// - Throws: `Problem`: 400 for several, 401 saying what is wrong, 403 without a user, 503 when it cannot be
    ///   decided; `CancellationError`.
    func caller(authorization: [String]) async throws -> Caller {
        try await caller(token: Self.token(in: authorization))
    }

    func caller(token: String) async throws -> Caller {
        do {
            let subject = if let known = try remembered(token) { known } else { try await verify(token) }
            guard try await !revocations.contains(sessionID: subject.caller.sessionID) else {
                throw TokenRefusal.revoked
            }
            return try subject.user()
        } catch {
            throw Self.problem(for: error)
        }
    }

    /// Whom a valid token names.
    private struct Subject {
        let caller: Caller
        /// The token is an OAuth client's own.
        let isClient: Bool

        init(_ claims: JWTClaims) throws {
            guard let userID = claims.subject, Identifiers.isRecordID(userID), let sessionID = claims["sid"],
                Identifiers.isRecordID(sessionID)
            else { throw TokenRefusal.malformed }
            let scopes = claims.issuer == ShopTokens.issuer ? nil : claims.scopes ?? []
            caller = Caller(userID: userID, sessionID: sessionID, scopes: scopes)
            isClient = claims.clientID == userID
        }

        func user() throws -> Caller {
            guard !isClient else { throw Problem.forbidden("This access token does not belong to a user.") }
            return caller
        }
    }

    /// Decides on the shop's own tokens that were verified before, which needs no look-up of the public URL.
    private func remembered(_ token: String) throws -> Subject? {
        guard let claims = try? tokens.remembered(token) else { return nil }
        return try Subject(claims)
    }

    private func verify(_ token: String) async throws -> Subject {
        var tokens = tokens
        if let publicURL { tokens.issuers.append(try await publicURL.text) }
        return try Subject(await tokens.verify(token))
    }

    private static func token(in authorization: [String]) throws -> String {
        guard let first = authorization.first else { throw Problem.tokenMissing }
        guard authorization.count == 1 else { throw severalTokens }
        guard let token = AuthorizationHeader.bearerToken(in: first) else { throw Problem.tokenMissing }
        return token
    }

    private static func problem(for error: any Error) -> any Error {
        func unavailable(_ what: String) -> Problem {
            .unavailable(
                "The access token cannot be verified at the moment: \(what) are unavailable.", policy: "token-check",
                retryAfter: .seconds(1))
        }
        return switch error {
        case let refusal as TokenRefusal: Problem.invalidToken(refusal.detail)
        case is PublishedKeys.Unavailable: unavailable("the signing keys")
        case is Revocations.Unavailable: unavailable("the revoked sessions")
        default: error
        }
    }

    /// RFC 6750, 3.1: a request is malformed that says twice who calls.
    private static let severalTokens = Problem(
        "invalid-request", status: 400, title: "Invalid Request",
        detail: "There is more than one Authorization header.",
        headers: ["WWW-Authenticate": #"Bearer realm="shop", error="invalid_request""#])
}
