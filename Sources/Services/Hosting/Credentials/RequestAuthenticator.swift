import ApusRPC
import HTTPTypes

/// Finds the token of an HTTP request, and verifies it with `HostSettings.authenticate`.
struct RequestAuthenticator: Sendable {
    private let authenticate: Caller.Authenticate

    /// Returns nil for a host that ignores tokens.
    ///
    /// - Parameter remembersCallers: whether `CallerKey` must know a token's user before the token is verified again.
    init?(_ settings: HostSettings, remembersCallers: Bool) {
        let given: Caller.Authenticate? = settings.authenticate
        guard let authenticate = remembersCallers ? CallerKey.remembering(given) : given else { return nil }
        self.authenticate = authenticate
    }

    /// Returns the caller of a request, which is anonymous if it has no token.
    ///
    /// - Throws: `Problem` 400 for a malformed token, or the error of `HostSettings.authenticate`.
    func caller(of head: HTTPRequest) async throws -> Caller {
        try await Caller.authenticated(head.headerFields[values: .authorization], by: authenticate)
    }
}
