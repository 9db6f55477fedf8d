import ApusApp

extension LoginGuard {
    /// Returns the result of `check`, which is nil for a wrong password.
    ///
    /// Failures count for one version of the password, so a reset lifts the backoff in every instance.
    ///
    /// - Parameter tunables: those of the auth service.
    /// - Throws: `Problem` 429 `too-many-failed-logins`, or the error of `check`.
    func attempt(
        _ email: String, passwordVersion: Int64, tunables: SettingValues, _ check: () async throws -> CredentialVersion?
    ) async throws -> CredentialVersion? {
        var limits = LoginThrottle.Limits()
        limits.freeFailures = Int(tunables[AuthTunable.loginFreeFailures])
        limits.maxPause = .seconds(tunables[AuthTunable.loginMaxPauseSeconds])
        do {
            return try await attempt("\(email) \(passwordVersion)", limits: limits, check)
        } catch let blocked as BlockedError {
            throw Problem(
                "too-many-failed-logins", status: 429, title: "Too Many Failed Logins",
                detail: "Too many failed logins for this account.", extensions: ["policy": "login-throttle"]
            ).retrying(after: blocked.retryAfter)
        }
    }
}
