import ApusSecurity

/// The responses of RFC 6750, each with a problem type.
extension Problem {
    /// Returns the 401 for a request without a token. By section 3.1, its challenge has no error code.
    static func tokenMissing(besides places: [TokenPlace] = []) -> Problem {
        let untyped: Problem = .missingToken(besides: places)
        return Problem(
            "token-missing", status: 401, title: "Token Missing", detail: untyped.detail, headers: untyped.headers)
    }

    static func insufficientScope(_ scope: String) -> Problem {
        Problem(
            "insufficient-scope", status: 403, title: "Insufficient Scope",
            detail: "The access token lacks the scope \"\(scope)\".",
            headers: ["WWW-Authenticate": #"Bearer error="insufficient_scope", scope="\#(scope)""#])
    }

    /// Returns 401 for a rejected token, 503 for one that cannot be checked now, and any other error unchanged.
    static func ofTokenCheck(_ error: any Error) -> any Error {
        switch error {
        case let rejection as TokenError:
            let challenge: String = #"Bearer error="invalid_token", error_description="\#(rejection.detail)""#
            return Problem(
                "invalid-token", status: 401, title: "Invalid Token",
                detail: "The access token was rejected: \(rejection.detail).", headers: ["WWW-Authenticate": challenge])
        case is PublishedKeys.Unavailable: return unverifiable(without: "the signing keys")
        case is Revocations.UnavailableError: return unverifiable(without: "the revoked sessions")
        default: return error
        }
    }

    private static func unverifiable(without source: String) -> Problem {
        .unavailable(
            "The access token cannot be verified at the moment: \(source) are unavailable.", policy: "token-check",
            retryAfter: .seconds(1))
    }
}
