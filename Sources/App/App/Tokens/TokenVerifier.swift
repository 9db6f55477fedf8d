public import ApusSecurity
import ApusText
import HTTPTypes
public import ServiceLifecycle

/// Turns bearer tokens into callers, and failures into the responses of RFC 6750.
///
/// Its methods throw `Problem` 401 for a rejected token, and 503 while the keys or the revocations are unavailable.
public final class TokenVerifier: Sendable {
    private let tokens: JWTVerifier
    private let settings: TokenSettings

    /// Creates a verifier in which `tokens` checks the signature and the standard claims.
    public init(_ tokens: JWTVerifier, settings: TokenSettings = TokenSettings()) {
        self.tokens = tokens
        self.settings = settings
    }

    /// The services that must run while tokens are checked.
    public var services: [any Service] { settings.revocations.map { [$0] } ?? [] }

    /// Returns the user of a request, whose token must have `scope` unless that is nil.
    ///
    /// - Throws: `Problem` 400 for several `Authorization` headers, 401 without a bearer token, and 403 for a token that
    ///   lacks a user or the scope.
    public func caller(of request: Request, needing scope: String?) async throws -> Caller {
        let caller = try await caller(token: token(in: request.headers[values: .authorization]), needsUser: true)
        if let scope, caller.scopes?.contains(scope) != true { throw Problem.insufficientScope(scope) }
        return caller
    }

    /// Returns the caller of a token, for `HostSettings.authenticate`.
    ///
    /// A token without a user is anonymous. So is one that is not a JWT, so that a route can have API keys.
    public func caller(for token: String) async throws -> Caller { try await caller(token: token, needsUser: false) }

    private func caller(token: String, needsUser: Bool) async throws -> Caller {
        do {
            let caller: Caller = try await accept(token)
            if needsUser, caller.subject == nil {
                throw Problem.forbidden("This access token does not belong to a user.")
            }
            // A route verifies its token after the admission, where the host does not see the result.
            if needsUser { CallerKey.remember(token, of: caller) }
            return caller
        } catch {
            if !needsUser, error as? TokenError == .malformed { return .anonymous }
            throw Problem.ofTokenCheck(error)
        }
    }

    private func accept(_ token: String) async throws -> Caller {
        let claims: JWTClaims = try await tokens.verify(token)
        let sessionID = claims[Caller.sessionClaim]
        let isGuest: Bool = claims.isAnonymousSignIn && !settings.allowsAnonymousUsers
        let caller: Caller = isGuest ? .anonymous : try settings.identify(claims, sessionID)
        if let revocations = settings.revocations {
            guard let sessionID else { throw TokenError.malformed }
            if try await revocations.contains(sessionID: sessionID) { throw TokenError.revoked }
            // The tokens that a client gets for itself are not stored, so its removal ends a session with its ID.
            if let client = claims.clientID, client == claims.subject, try await revocations.contains(sessionID: client)
            {
                throw TokenError.revoked
            }
        }
        return caller
    }

    private func token(in authorization: [String]) throws -> String {
        guard authorization.count <= 1 else {
            throw Problem(
                "invalid-request", status: 400, title: "Invalid Request",
                detail: "There is more than one Authorization header.",
                headers: ["WWW-Authenticate": #"Bearer error="invalid_request""#])
        }
        guard let header = authorization.first, let token = AuthorizationHeader.bearerToken(in: header) else {
            throw Problem.tokenMissing()
        }
        return token
    }
}

extension Caller {
    fileprivate static let sessionClaim: String = "sid"

    /// The session of the caller's token, which `Revocations` can end; nil if it names none.
    public var sessionID: String? { claims[Self.sessionClaim] }
}
