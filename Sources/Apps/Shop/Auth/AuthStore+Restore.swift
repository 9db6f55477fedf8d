import ApusSQL

extension AuthStore {
    /// Ends all sessions of a database that has gone back in time.
    ///
    /// It knows neither the sessions that began later nor which of its own have ended since, so the keys that signed their
    /// access tokens go too. Revoked sessions stay, since those of other sites are among them.
    static func endAllSessions(_ connection: any SQLConnection) throws {
        try connection.execute("DELETE FROM refresh_tokens")
        try connection.execute("DELETE FROM authorization_codes")
        try connection.execute("DELETE FROM sessions WHERE revoked_at IS NULL")
        try connection.execute("DELETE FROM signing_keys")
    }
}
