/// A named time in the table `apus_jobs`, in milliseconds since 1970.
struct StoredTime: Sendable {
    let name: String

    func read(in sql: any SQLConnection) throws -> Int64? {
        try sql.queryValue("SELECT started_at_ms FROM apus_jobs WHERE name = \(name)", as: Int64.self)
    }

    func write(_ time: Int64, in sql: any SQLConnection) throws {
        try sql.execute(
            """
            INSERT INTO apus_jobs (name, started_at_ms) VALUES (\(name), \(time))
            ON CONFLICT (name) DO UPDATE SET started_at_ms = excluded.started_at_ms
            """)
    }
}
