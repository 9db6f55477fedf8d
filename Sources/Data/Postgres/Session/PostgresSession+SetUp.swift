import ApusPrimitives
import ApusSQL

/// What a session connects to.
struct PostgresTarget: Sendable {
    let address: PostgresAddress
    var settings: PostgresDatabase.Settings
    var isReplica = false
}

/// What a session has learned of its server.
struct ServerFacts {
    /// Changes with each start and each crash recovery, after which transaction IDs may be given out again.
    var run = ""
    /// The key of the advisory lock by which writers of the schema take turns.
    var turnKey: Int64 = 0
    /// Whether a replica is known to be a copy of the primary.
    var isOfPrimary = false
    var readOnly = ReadOnlySetting()

    /// - Parameter version: as `server_version_num`.
    static func check(version: Int32, of address: PostgresAddress) throws(SQLError) {
        guard version < 130_000 else { return }
        throw SQLError(
            .cannotOpen, "\(address): the server is PostgreSQL \(version / 10_000); version 13 or later is needed")
    }
}

extension PostgresSession {
    func setUp(_ target: PostgresTarget) throws {
        try ServerFacts.check(version: pq.serverVersion(handle), of: target.address)
        let origin = try run(
            """
            SELECT source, \(raw: ReadOnlySetting.altered(database: "own.oid", role: "login.oid")) IS NOT NULL, own.oid, login.oid
            FROM pg_settings, pg_database AS own, pg_roles AS login
            WHERE name = 'default_transaction_read_only' AND datname = current_database() AND rolname = session_user
            """
        ).rows[0]
        for (name, value) in limits(target.settings) {
            try queue(
                "SELECT set_config(\(name), \(value), false) WHERE current_setting(\(name), true) = '0'")
        }
        for (name, value) in parameters(target.settings).sorted(by: <) {
            try queue("SELECT set_config(\(name), \(value), false)")
        }
        try queue(
            command:
                "SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off'"
        )
        let schema = target.settings.schema
        // Crash recovery resets the statistics, also where the postmaster has survived.
        let facts = try run(
            """
            SELECT concat(pg_postmaster_start_time(), stats_reset) AS run, current_user AS login,
                hashtextextended(concat('apus ', COALESCE(\(schema), current_schema())), 0) AS turn,
                current_setting('server_encoding') AS encoding,
                (SELECT has_schema_privilege(oid, 'USAGE') FROM pg_namespace WHERE nspname = \(schema)) AS usable
            FROM pg_stat_archiver
            """
        ).rows[0]
        server = ServerFacts(run: try facts.decode("run"), turnKey: try facts.decode("turn"))
        server.readOnly = try ReadOnlySetting(
            source: origin.decode(at: 0), isAltered: origin.decode(at: 1), database: origin.decode(at: 2),
            role: origin.decode(at: 3))
        let (encoding, login): (String, String) = (try facts.decode("encoding"), try facts.decode("login"))
        guard ["UTF8", "SQL_ASCII"].contains(encoding) else {
            throw SQLError(
                .cannotOpen, "\(target.address): the encoding is \(encoding); create the database with ENCODING 'UTF8'")
        }
        if let schema, try facts.decode("usable", as: Bool?.self) == false {
            throw SQLError(.permissionDenied, "\(target.address): grant \(login) USAGE on the schema \(schema)")
        }
    }

    /// In milliseconds, for where the operator has set none: a client that hangs or has left must not keep its locks.
    private func limits(_ settings: PostgresDatabase.Settings) -> KeyValuePairs<String, String> {
        [
            "lock_timeout": String(max(1, settings.busyTimeout.milliseconds)),
            "idle_in_transaction_session_timeout": "60000", "client_connection_check_interval": "1000",
        ]
    }

    private func parameters(_ settings: PostgresDatabase.Settings) -> [String: String] {
        // A read needs no more than its statement; a write asks for the operator's setting in `beginWriting`.
        var fixed = [
            "default_transaction_read_only": "on", "default_transaction_isolation": "repeatable read",
            "bytea_output": "hex", "extra_float_digits": "3", "DateStyle": "ISO", "TimeZone": "UTC",
            "standard_conforming_strings": "on",
        ]
        fixed["search_path"] = settings.schema.map { "\"\($0)\"" }
        return settings.parameters.merging(fixed) { $1 }
    }
}
