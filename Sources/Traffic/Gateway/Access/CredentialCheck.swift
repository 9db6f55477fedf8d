import ApusJSON
import ApusSecurity
import ApusText

/// Authenticates the caller. Its rejections follow the error format of RFC 6750, section 3.
struct CredentialCheck: Sendable {
    enum Finding {
        case principal(Principal)
        /// A token whose signature has not been verified yet. Verifying it is too slow for an event loop.
        case newToken(String)
    }

    private let rules: CredentialRules
    private let verifiers: [JWTVerifier]
    private let keys: [String: CredentialRules.APIKey]

    init(_ rules: CredentialRules, verifiers: [JWTVerifier]) {
        (self.rules, self.verifiers) = (rules, verifiers)
        keys = Dictionary(uniqueKeysWithValues: rules.apiKeys.map { ($0.digest, $0) })
    }

    /// Identifies the caller by a bearer token or an API key. If both are present the token is used, because the
    /// service may assume that the gateway has verified any token that it forwards.
    func identify(_ request: Request) throws(Problem) -> Finding {
        if !verifiers.isEmpty,
            let token = try single("authorization", in: request).flatMap(AuthorizationHeader.bearerToken)
        {
            for verifier in verifiers {
                if let claims = try? verifier.remembered(token) { return .principal(try principal(of: claims)) }
            }
            return .newToken(token)
        }
        guard !keys.isEmpty, let secret = try single(rules.apiKeyHeader, in: request) else {
            let ways =
                (verifiers.isEmpty ? [] : ["a bearer token"]) + (keys.isEmpty ? [] : ["a key in \(rules.apiKeyHeader)"])
            throw unauthorized("This route needs \(ways.isEmpty ? "credentials" : ways.joined(separator: " or ")).")
        }
        // If this route accepts bearer tokens, reject a request whose `Authorization` header held no such token. The
        // service might still parse a token from that header, and wrongly assume that the gateway has verified it.
        guard verifiers.isEmpty || request.headers("authorization").isEmpty else {
            throw Self.invalidToken("the Authorization header has no bearer token")
        }
        guard let key = keys[Secrets.digest(secret)] else { throw unauthorized("The API key is unknown.") }
        return .principal(Principal(key))
    }

    func verify(_ token: String) async -> Result<Principal, Problem> {
        for verifier in verifiers {
            do {
                let claims: JWTClaims = try await verifier.verify(token)
                return Result { () throws(Problem) -> Principal in try principal(of: claims) }
            } catch let rejection as TokenError {
                if rejection != .issuer { return .failure(Self.invalidToken(rejection.detail)) }
            } catch {
                return .failure(
                    .unavailable(
                        "The keys of the token's issuer are unavailable.", policy: "token-check",
                        retryAfter: .seconds(1)))
            }
        }
        return .failure(Self.invalidToken(TokenError.issuer.detail))
    }

    func authorize(_ principal: Principal, for request: Request) throws(Problem) {
        guard let fields = principal.fields(claimHeaders: rules.claimHeaders) else {
            throw Self.invalidToken("a claim cannot be passed on in a header")
        }
        request.user = principal.name
        request.scopes = principal.scopes
        guard rules.scopes.allSatisfy(principal.scopes.contains) else {
            let scopes = rules.scopes.joined(separator: " ")
            var problem = Problem.forbidden("This route needs the scopes: \(scopes).")
            problem.headers["WWW-Authenticate"] = #"\#(scheme) error="insufficient_scope", scope="\#(scopes)""#
            throw problem
        }
        request.edit(HeadEdits(remove: keys.isEmpty ? [] : [rules.apiKeyHeader], set: fields))
    }

    func sets(_ header: String) -> Bool {
        (Principal.headers + rules.claimHeaders.keys).contains { $0.lowercased() == header.lowercased() }
    }

    private func principal(of claims: JWTClaims) throws(Problem) -> Principal {
        guard
            !claims.isAnonymousSignIn
                || rules.issuers.contains(where: { $0.name == claims.issuer && $0.allowsAnonymousUsers })
        else { throw Self.invalidToken("the token is of an anonymous sign-in") }
        return Principal(claims)
    }

    private func single(_ name: String, in request: Request) throws(Problem) -> String? {
        let values = request.receivedHeaders(name)
        guard values.count <= 1 else { throw .badRequest("There is more than one \(name) header.") }
        return values.first
    }

    private var scheme: String { verifiers.isEmpty ? "APIKey" : "Bearer" }

    private func unauthorized(_ detail: String) -> Problem {
        .unauthorized(detail, challenge: #"\#(scheme) realm="gateway""#)
    }

    private static func invalidToken(_ detail: String) -> Problem {
        .unauthorized(
            "The access token was rejected: \(detail).",
            challenge: #"Bearer error="invalid_token", error_description="\#(detail)""#)
    }
}
