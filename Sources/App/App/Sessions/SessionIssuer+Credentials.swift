import ApusSecurity

extension SessionIssuer {
    /// The time after a change in which logins with earlier credentials are rejected. It is longer than any login, and
    /// limited so that restoring older accounts does not lock their users out.
    private static let fenceMilliseconds: Int64 = 60_000

    /// Ends a user's sessions, OAuth grants and authorization codes, unless the issuer already knows this version.
    ///
    /// The call may be late or repeated: it never ends a session that `begin(with:scopes:)` began with this version or a later one.
    ///
    /// - Throws: the errors of `logout`.
    public func endSessions(before version: CredentialVersion) async throws {
        try await store.advance(to: version, now: clock.milliseconds)
        for id in try await store.unpublishedRevocations(of: version.userID) { try await end(sessionID: id) }
    }

    /// Begins a session for a user whose credentials the application has checked, and ends those of earlier versions.
    ///
    /// - Throws: `Problem` 401 if the credentials have changed since the check; as `begin(for:scopes:)`.
    public func begin(with version: CredentialVersion, scopes: [String]? = nil) async throws -> SessionTokens {
        try await issuing(under: version) { try await begin(for: version.userID, scopes: scopes) }
    }

    /// Returns the secret that `issue` has stored, unless a concurrent change of the credentials may have missed it.
    func issuing<Secret>(under version: CredentialVersion, _ issue: () async throws -> Secret) async throws -> Secret {
        try checkIsOwn(version.userID)
        let now: Int64 = clock.milliseconds
        try await store.advance(to: version, now: now)
        let secret: Secret = try await issue()
        guard try await !store.hasReplaced(version, since: now - Self.fenceMilliseconds) else {
            throw Problem.unauthorized("The credentials have just changed. Log in again.")
        }
        return secret
    }
}
