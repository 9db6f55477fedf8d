/// Finds the `default_transaction_read_only` that a new session would get.
///
/// A pooled session cannot use its own value: it has overridden that for its reads, and `ALTER DATABASE` and `ALTER ROLE`
/// reach only new sessions.
struct ReadOnlySetting {
    /// The value of `ALTER ROLE` or `ALTER DATABASE`, in the server's order of precedence; NULL if there is none.
    ///
    /// The parameters are SQL expressions for the OIDs of the session's database and role.
    static func altered(database: String, role: String) -> String {
        """
        (SELECT CAST(CAST(split_part(entry, '=', 2) AS boolean) AS text)
        FROM pg_db_role_setting, unnest(setconfig) AS entry
        WHERE starts_with(entry, 'default_transaction_read_only=')
            AND setdatabase IN (0, \(database)) AND setrole IN (0, \(role))
        ORDER BY setrole DESC, setdatabase DESC LIMIT 1)
        """
    }

    /// The value that the session began with, or that a reload of the configuration has given it. NULL means "reset".
    private static let inherited = "set_config('default_transaction_read_only', NULL, true)"

    /// The sources in `pg_settings` of a value from `ALTER ROLE` or `ALTER DATABASE`.
    private static let alteredSources: [String] = ["global", "database", "user", "database user"]

    /// An SQL expression for the value.
    private(set) var value = inherited
    /// An SQL expression that is true once only a new session can know the value.
    private(set) var isOutdated = "FALSE"

    init() {}

    /// Creates the setting for a pooler, whose sessions differ in age and cannot be replaced. The parameters are OIDs.
    init(pooledDatabase database: Int64, role: Int64) {
        // `pg_settings` is slow, and is read only in a session that has begun read-only.
        value = """
            COALESCE(\(Self.altered(database: "\(database)", role: "\(role)")),
                CASE \(Self.inherited) WHEN 'off' THEN 'off' ELSE
                    (SELECT CAST(source NOT IN ('\(Self.alteredSources.joined(separator: "', '"))') AS text)
                    FROM pg_settings WHERE name = 'default_transaction_read_only')
                END)
            """
    }

    /// - Parameters:
    ///   - source: from `pg_settings`, before the session has overridden the setting.
    ///   - isAltered: whether `altered` has a value now.
    ///   - database: an OID, like `role`. Both are looked up once for the session, not in each transaction.
    init(source: String, isAltered: Bool, database: Int64, role: Int64) {
        let altered = Self.altered(database: "\(database)", role: "\(role)")
        switch source {
        case "client":
            // The address sets it, which takes precedence.
            break
        case _ where Self.alteredSources.contains(source):
            // The inherited value outlives a RESET, and hides that of the server's configuration.
            value = "COALESCE(\(altered), 'off')"
            if isAltered { isOutdated = "\(altered) IS NULL" }
        default:
            value = "COALESCE(\(altered), \(Self.inherited))"
        }
    }
}
