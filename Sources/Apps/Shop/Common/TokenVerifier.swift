import ApusRPC
import ApusText

/// Who calls: what a checked access token says.
struct Caller: Hashable, Sendable {
    let userID: String
    let sessionID: String
}

/// Decides at every service whether an access token is accepted: signature, claims, and that its session has not ended.
struct TokenVerifier: Sendable {
    let keys: PublishedKeys
    let revocations: Revocations
    let clock: WallClock
    private let checked = CheckedTokens()

    /// - Parameter authorization: the values of the Authorization fields of a request.
    /// - Throws: `Problem`: 400 for several, 401 saying what is wrong, 503 when it cannot be decided; `CancellationError`.
    func caller(authorization: [String]) async throws -> Caller {
        guard let first = authorization.first else { throw Problem.tokenMissing }
        guard authorization.count == 1 else { throw Self.severalTokens }
        let parts = first.split(separator: " ", maxSplits: 1, omittingEmptySubsequences: true)
        guard parts.count == 2, parts[0].lowercased() == "bearer" else { throw Problem.tokenMissing }
        return try await caller(token: parts[1].trimmed)
    }

    func caller(token: String) async throws -> Caller {
        do {
            let claims = try await verify(token)
            return Caller(userID: claims.subject, sessionID: claims.sessionID)
        } catch let refusal as AccessToken.Refusal {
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

    /// The signature is checked once; the key and the time with each use.
    private func claims(of token: String) async throws -> AccessToken.Claims {
        if let known = checked[token], try await keys.key(known.keyID) != nil {
            try known.claims.checkTime(clock.seconds)
            return known.claims
        }
        let unverified = try AccessToken.Unverified(token)
        guard let key = try await keys.key(unverified.keyID) else { throw AccessToken.Refusal.unknownKey }
        let claims = try unverified.verified(by: key, now: clock.seconds)
        checked.remember(token, (unverified.keyID, claims))
        return claims
    }

    private func verify(_ token: String) async throws -> AccessToken.Claims {
        let claims = try await claims(of: token)
        guard Identifiers.isRecordID(claims.subject), Identifiers.isRecordID(claims.sessionID) else {
            throw AccessToken.Refusal.malformed
        }
        guard try await !revocations.contains(sessionID: claims.sessionID) else { throw AccessToken.Refusal.revoked }
        return claims
    }
}
