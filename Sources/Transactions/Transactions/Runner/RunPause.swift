package import ApusSQL

/// Pauses a kind of job or workflow in one database. Its running attempts finish, and no further ones start.
///
/// Every claim reads the setting, so a pause holds for all runners from its commit on.
package enum RunPause {
    static let createTable: SQLQuery = """
        CREATE TABLE apus_run_kinds (
            name TEXT NOT NULL PRIMARY KEY, is_paused BIGINT NOT NULL, last_start_us BIGINT NOT NULL)
        """
    static let pausedKinds: SQLQuery = "SELECT name FROM apus_run_kinds WHERE is_paused = 1 ORDER BY name"

    /// The SQL condition for the rows of `apus_workflows` whose kind is paused.
    package static var isPaused: SQLQuery { "name IN (\(pausedKinds))" }

    package static func set(_ isPaused: Bool, kind: String, in connection: any SQLConnection) throws {
        try connection.execute(
            """
            INSERT INTO apus_run_kinds (name, is_paused, last_start_us) VALUES (\(kind), \(isPaused ? 1 : 0), 0)
            ON CONFLICT (name) DO UPDATE SET is_paused = excluded.is_paused
            """)
    }

    package static func pausedKinds(in connection: any SQLConnection) throws -> [String] {
        try connection.query(pausedKinds).map { try $0.decode(at: 0) }
    }
}
