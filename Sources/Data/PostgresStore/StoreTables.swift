import ApusKV
import ApusSQL

/// The tables of a `PostgresStore`, and the statements on its leases. Times are microseconds since 1970 on the server's clock.
enum StoreTables {
    /// A renewal changes the key of its lease's row. The live version is thus the last in the index, and is found in constant
    /// time however many dead ones an old snapshot keeps from vacuum.
    static let migration: SQLMigration = SQLMigration(
        "create_store", group: "apus_store",
        statements: [
            """
            CREATE TABLE apus_store_log (
                seq BIGINT PRIMARY KEY, writer BIGINT NOT NULL, origin TEXT NOT NULL, command BLOB NOT NULL)
            """,
            """
            CREATE TABLE apus_store_snapshots (
                seq BIGINT, part BIGINT, writer BIGINT NOT NULL, content BLOB NOT NULL, PRIMARY KEY (seq, part))
            """,
            "CREATE TABLE apus_store_leases (id BIGINT, renewed BIGINT, ttl BIGINT NOT NULL, PRIMARY KEY (id, renewed))",
        ])

    static let now: SQLQuery = "CAST(date_part('epoch', clock_timestamp()) * 1e6 AS BIGINT)"
    static let started: SQLQuery = "CAST(date_part('epoch', pg_postmaster_start_time()) * 1e6 AS BIGINT)"
    static let latestSnapshot: SQLQuery = "SELECT COALESCE(MAX(seq), 0) FROM apus_store_snapshots"

    /// Renews leases, and returns their `id` and `ttl`. It skips a lease that another transaction is renewing or revoking.
    static func renew(_ leases: [LeaseID]) -> SQLQuery {
        """
        UPDATE apus_store_leases SET renewed = GREATEST(renewed, \(now))
        WHERE ctid = ANY(ARRAY(
            SELECT (SELECT ctid \(newestRow) FOR UPDATE SKIP LOCKED) FROM \(wanted(leases))))
        RETURNING id, ttl
        """
    }

    /// Returns the time of the last renewal of each lease, in their order, or NULL for a lease without a row.
    static func renewals(of leases: [LeaseID]) -> SQLQuery {
        "SELECT (SELECT renewed \(newestRow)) FROM \(wanted(leases)) ORDER BY place"
    }

    /// Returns the statement that keeps the rows of the leases in step with an applied command.
    static func leaseChange(for command: Command) -> SQLQuery? {
        switch command {
        case .grant(let id, let ttl): "INSERT INTO apus_store_leases VALUES (\(id.rawValue), \(now), \(ttl))"
        case .revoke(let id): "DELETE FROM apus_store_leases WHERE id = \(id.rawValue)"
        default: nil
        }
    }

    private static let newestRow: SQLQuery = "FROM apus_store_leases WHERE id = lease ORDER BY renewed DESC LIMIT 1"

    private static func wanted(_ leases: [LeaseID]) -> SQLQuery {
        let array: String = "{" + leases.map { String($0.rawValue) }.joined(separator: ",") + "}"
        return "unnest(CAST(\(array) AS BIGINT[])) WITH ORDINALITY AS wanted (lease, place)"
    }
}
