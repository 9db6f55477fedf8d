extension AuthorizationServer {
    /// An introspection response (RFC 7662, 2.2). For an inactive token it contains only `active`.
    public struct Introspection: Encodable, Sendable {
        public let isActive: Bool
        var issuer: String?
        var subject: String?
        var clientID: String?
        var scope: String?
        var expiresAt: Int64?
        var issuedAt: Int64?
        var audience: String?
        var tokenType: String?

        private enum CodingKeys: String, CodingKey {
            case isActive = "active"
            case issuer = "iss"
            case subject = "sub"
            case clientID = "client_id"
            case scope
            case expiresAt = "exp"
            case issuedAt = "iat"
            case audience = "aud"
            case tokenType = "token_type"
        }
    }

    /// The introspection endpoint. A client sees its own tokens; a resource server also sees all access tokens.
    public func introspect(_ form: OAuthForm, authorization: [String]) async throws -> Introspection {
        let caller = try await authenticate(form, authorization)
        guard !caller.isPublic else { throw OAuthError(.invalidClient, "Introspection needs a client with a secret.") }
        let token = try form.required("token")
        if let (grant, claims) = try await accessToken(token) {
            guard caller.isResourceServer || caller.id == grant.clientID, try await !store.hasEnded(grant: grant.id),
                try await client(grant.clientID) != nil
            else { return Introspection(isActive: false) }
            var response = active(grant, until: claims.expiresAt)
            (response.issuedAt, response.audience, response.tokenType) = (claims.issuedAt, audience, "Bearer")
            return response
        }
        guard let (grant, expiresAt, isUsed) = try await store.refreshToken(Self.key(token, of: caller)), !isUsed,
            clock.milliseconds < expiresAt
        else { return Introspection(isActive: false) }
        return active(grant, until: expiresAt / 1000)
    }

    /// The revocation endpoint (RFC 7009). Revoking an access or refresh token ends its whole grant. An invalid token,
    /// or one of another client, is ignored.
    public func revoke(_ form: OAuthForm, authorization: [String]) async throws {
        let caller = try await authenticate(form, authorization)
        let token = try form.required("token")
        var grant = try await accessToken(token)?.grant
        if grant == nil { grant = try await store.refreshToken(Self.key(token, of: caller))?.grant }
        if let grant, grant.clientID == caller.id { try await store.end(grant: grant.id) }
    }

    private func active(_ grant: OAuthGrant, until expiresAt: Int64) -> Introspection {
        Introspection(
            isActive: true, issuer: issuer, subject: grant.subject, clientID: grant.clientID,
            scope: grant.scopes.joined(separator: " "), expiresAt: expiresAt)
    }

    private func accessToken(_ text: String) async throws -> (grant: OAuthGrant, claims: JWTClaims)? {
        do {
            let claims = try await verifier.verify(text)
            guard let id = claims["sid"], let client = claims.clientID, let subject = claims.subject else { return nil }
            return (OAuthGrant(id: id, clientID: client, subject: subject, scopes: claims.scopes ?? []), claims)
        } catch is TokenError {
            return nil
        } catch let error as PublishedKeys.Unavailable {
            throw error.cause ?? error
        }
    }
}
