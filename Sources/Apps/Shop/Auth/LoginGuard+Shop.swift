import ApusApp
import ApusRPC
import ApusResilience

extension LoginGuard {
    /// Returns the ID of the user that `check` finds for a password.
    ///
    /// - Parameter tunables: those of the auth service.
    /// - Throws: `Problem`: 401 `invalid-credentials`, 429 `too-many-failed-logins`; what `check` throws.
    func user(with email: EmailAddress, tunables: SettingValues, _ check: () async throws -> String?) async throws
        -> String
    {
        do {
            guard let id = try await attempt(email.text, limits: AuthTunable.loginLimits(tunables), check) else {
                throw Problem.invalidCredentials
            }
            return id
        } catch let blocked as BlockedError {
            throw Problem(
                "too-many-failed-logins", status: 429, title: "Too Many Failed Logins",
                detail: "Too many failed logins for this account.", extensions: ["policy": "login-throttle"]
            ).retrying(after: blocked.retryAfter)
        }
    }
}
