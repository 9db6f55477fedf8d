package import ApusRPC
package import HTTPTypes

/// Finds the token of an HTTP request, and verifies it with `HostSettings.authenticate`.
package struct RequestAuthenticator: Sendable {
    private let authenticate: Caller.Authenticate
    private let headers: TokenHeaders
    private let cookies: TokenCookies?

    /// Returns nil for a host that ignores tokens.
    ///
    /// - Parameter remembersCallers: whether `CallerKey` must know a token's user before the token is verified again.
    package init?(_ settings: HostSettings, remembersCallers: Bool) {
        let given: Caller.Authenticate? = settings.authenticate
        guard let authenticate = remembersCallers ? CallerKey.remembering(given) : given else { return nil }
        self.authenticate = authenticate
        headers = TokenHeaders(settings.tokenPlaces)
        cookies = TokenCookies(settings)
    }

    /// Returns the caller of a request, which is anonymous if it has no token.
    ///
    /// - Throws: `Problem` 400 for a malformed token or two different ones, 403 for a request that a page of another
    ///   origin may have forged, or the error of `HostSettings.authenticate`.
    package func caller(of head: HTTPRequest) async throws -> Caller {
        if let token = try token(in: head.headerFields) {
            return try await Caller.authenticated(token, by: authenticate)
        }
        guard let token = try cookies?.token(of: head) else { return .anonymous }
        do {
            return try await Caller.authenticated(token, by: authenticate)
        } catch let problem as Problem where problem.status == 401 {
            // A browser keeps sending the cookie, so its user could not even reach the login page.
            return .anonymous
        }
    }

    private func token(in fields: HTTPFields) throws(Problem) -> BearerToken? {
        var search: TokenHeaders.Search = TokenHeaders.Search()
        for field in fields where headers.reads(field.name.canonicalName) {
            try headers.read(field.value, of: field.name.canonicalName, into: &search)
        }
        return search.token
    }
}
