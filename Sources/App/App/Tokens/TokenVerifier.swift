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
    /// - Throws: `Problem` 403 if the scope is missing; the errors of `caller(authorization:)`.
    public func caller(of request: Request, needing scope: String?) async throws -> Caller {
        let caller = try await caller(token: token(in: request.headers[values: .authorization]), needsUser: true)
        if let scope, !(caller.scopes?.contains(scope) ?? settings.grantsAllScopesByDefault) {
            throw insufficientScope(scope)
        }
        return caller
    }

    /// Returns the claims of a request's token, which passes the same checks but need not belong to a user.
    ///
    /// - Throws: `Problem` 400 for several `Authorization` headers, and 401 without a bearer token.
    public func claims(of request: Request) async throws -> JWTClaims {
        do {
            return try await accept(token(in: request.headers[values: .authorization])).claims
        } catch {
            throw Self.problem(for: error, realm: settings.realm)
        }
    }

    /// Returns the `Problem` 403 `insufficient-scope` for a token that lacks `scope`.
    public func insufficientScope(_ scope: String) -> Problem {
        Problem(
            "insufficient-scope", status: 403, title: "Insufficient Scope",
            detail: "The access token lacks the scope \"\(scope)\".",
            headers: Self.challenge(["error": "insufficient_scope", "scope": scope], realm: settings.realm))
    }

    /// Returns the user that the values of the `Authorization` header name.
    ///
    /// - Throws: `Problem` 400 for several values, 401 without a bearer token, and 403 for a token without a user.
    public func caller(authorization: [String]) async throws -> Caller {
        try await caller(token: token(in: authorization), needsUser: true)
    }

    /// Returns the caller of a token, for `HostSettings.authenticate`.
    ///
    /// A token without a user is anonymous. So is one that is not a JWT, so that a route can have API keys.
    public func caller(for token: String) async throws -> Caller { try await caller(token: token, needsUser: false) }

    package func caller(token: String, needsUser: Bool = true) async throws -> Caller {
        do {
            let caller: Caller = try await accept(token).caller
            if needsUser, caller.subject == nil {
                throw Problem.forbidden("This access token does not belong to a user.")
            }
            // A route verifies its token after the admission, where the host does not see the result.
            if needsUser { CallerKey.remember(token, of: caller) }
            return caller
        } catch {
            if !needsUser, error as? TokenError == .malformed { return .anonymous }
            throw Self.problem(for: error, realm: settings.realm)
        }
    }

    @inline(__always)
    private func accept(_ token: String) async throws -> (caller: Caller, claims: JWTClaims) {
        let claims = if let known = try? tokens.remembered(token) { known } else { try await verify(token) }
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
        return (caller, claims)
    }

    private func verify(_ token: String) async throws -> JWTClaims {
        var tokens = tokens
        if let issuer = try await settings.furtherIssuer?() { tokens.issuers.append(issuer) }
        return try await tokens.verify(token)
    }

    private func token(in authorization: [String]) throws -> String {
        guard authorization.count <= 1 else {
            throw Problem(
                "invalid-request", status: 400, title: "Invalid Request",
                detail: "There is more than one Authorization header.",
                headers: Self.challenge(["error": "invalid_request"], realm: settings.realm))
        }
        guard let header = authorization.first, let token = AuthorizationHeader.bearerToken(in: header) else {
            // By RFC 6750, 3.1, this challenge has no error code.
            throw Problem(
                "token-missing", status: 401, title: "Token Missing",
                detail: "Send the access token in the header Authorization: Bearer <token>.",
                headers: Self.challenge([:], realm: settings.realm))
        }
        return token
    }

    static func problem(for error: any Error, realm: String?) -> any Error {
        func unavailable(_ what: String) -> Problem {
            .unavailable(
                "The access token cannot be verified at the moment: \(what) are unavailable.", policy: "token-check",
                retryAfter: .seconds(1))
        }
        return switch error {
        case let rejection as TokenError:
            Problem(
                "invalid-token", status: 401, title: "Invalid Token",
                detail: "The access token was rejected: \(rejection.detail).",
                headers: challenge(["error": "invalid_token", "error_description": rejection.detail], realm: realm))
        case is PublishedKeys.Unavailable: unavailable("the signing keys")
        case is Revocations.UnavailableError: unavailable("the revoked sessions")
        default: error
        }
    }

    private static func challenge(_ parameters: KeyValuePairs<String, String>, realm: String?) -> [String: String] {
        let realm: [String] = realm.map { [" realm=\"\($0)\""] } ?? []
        let others: [String] = parameters.map { " \($0.key)=\"\($0.value)\"" }
        return ["WWW-Authenticate": "Bearer" + (realm + others).joined(separator: ",")]
    }
}

extension Caller {
    fileprivate static let sessionClaim: String = "sid"

    /// The session of the caller's token, which `Revocations` can end; nil if it names none.
    public var sessionID: String? { claims[Self.sessionClaim] }
}
