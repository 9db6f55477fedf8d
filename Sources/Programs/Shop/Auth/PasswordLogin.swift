import ApusApp

/// Checks the password of a login at `Users`, unless its address has had too many failures.
struct PasswordLogin: Sendable {
    let users: Peer
    let logins: LoginGuard
    let tunables: SettingValues

    /// - Throws: `Problem`: 401 `invalid-credentials`, 429 `too-many-failed-logins`, 503.
    func check(_ typedEmail: String, _ password: String) async throws -> CredentialVersion {
        guard let email = EmailAddress(typedEmail)?.text else { throw Problem.invalidCredentials }
        let number: Int64 = try await users.call(UserRPC.passwordVersion, email)
        let version: CredentialVersion? = try await logins.attempt(email, passwordVersion: number, tunables: tunables) {
            do {
                return try await users.call(UserRPC.logIn, UserAPI.VerifyRequest(email: email, password: password))
            } catch let problem as Problem where problem.status == 401 {
                return nil
            }
        }
        guard let version else { throw Problem.invalidCredentials }
        return version
    }
}
