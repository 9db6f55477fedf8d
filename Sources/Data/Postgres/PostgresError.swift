import ApusSQL
import Foundation

/// An error that the server reported. It is the `cause` of an `SQLError`.
package struct PostgresError: Error, Sendable, Hashable {
    /// Five characters, from appendix A of PostgreSQL's manual.
    package let sqlState: String
    /// The name of the constraint that was violated.
    package let constraint: String?
    /// The function of the server that raised it. Unlike the message, it is never translated.
    let routine: String?
    /// The place of the error in the statement's text, in characters from 1.
    var position: Int?

    /// A table has changed under a prepared statement.
    var isStalePlan: Bool { sqlState == "0A000" && routine == "RevalidateCachedQuery" }

    /// Whether the statement may succeed with other parameter types.
    var isAboutTypes: Bool { ["42804", "42883", "42P18", "42725", "42846"].contains(sqlState) }

    /// Whether a data exception or an exceeded limit comes from the statement, and not from a value that is bound to it.
    var isOfProgram: Bool {
        switch sqlState {
        // A division by zero, an invalid logarithm, power, subscript or NULL argument, and an exhausted sequence.
        case "22012", "2201E", "2201F", "2202E", "22004", "2200H": true
        // The statement is too complex, or the server has run out of transaction IDs.
        case "54001", "54011", "54023": true
        case "54000": routine == "GetNewTransactionId"
        // Only a literal has a position.
        default: sqlState.hasPrefix("22") && position != nil
        }
    }

    var code: SQLError.Code {
        switch (sqlState, sqlState.prefix(2)) {
        case ("23505", _): .uniqueViolation
        // Version 18 has a code of its own for ON DELETE RESTRICT.
        case ("23503", _), ("23001", _): .foreignKeyViolation
        case ("23514", _): .checkViolation
        case ("23502", _): .notNullViolation
        case (_, "23"), ("P0001", _): .constraintViolation
        case ("40001", _), ("40P01", _): .conflict
        case ("55P03", _): .busy
        case ("57014", _): .interrupted
        case ("25006", _): .readOnly
        // A standby rejects BEGIN READ WRITE.
        case ("0A000", _) where routine == "call_bool_check_hook": .readOnly
        case ("42501", _): .permissionDenied
        case ("53100", _): .full
        // The room for tracking conflicts becomes free when a long transaction ends.
        case ("53200", _) where ["CreatePredicateLock", "SetRWConflict", "SetPossibleUnsafeConflict"].contains(routine):
            .conflict
        case (_, "53"): .overloaded
        case (_, "54"): .tooBig
        case (_, "58"): .ioError
        case ("XX001", _), ("XX002", _): .corrupt
        case (_, "22"): .invalidValue
        case ("42804", _): .typeMismatch
        // Several statements in one text; the wrong number of values.
        case ("42601", _) where routine == "exec_parse_message", ("08P01", _), (_, "25"): .misuse
        case (_, "42"), (_, "3F"), (_, "0A"): .invalidStatement
        default: .unknown
        }
    }
}

extension SQLError {
    private static let whenFull = "raise max_connections or the CONNECTION LIMIT, or lower the size of the pools"

    /// libpq has no code for a failed connection, only its text.
    private static let knownFailures: [(sign: String, code: Code, advice: String)] = [
        ("password", .cannotOpen, "check the user and password in the address, PGPASSWORD or ~/.pgpass"),
        ("too many", .unavailable, whenFull),
        ("connection slots", .unavailable, whenFull),
        ("no more connections allowed", .unavailable, whenFull),
        ("client connections", .unavailable, whenFull),
        (
            "unsupported startup parameter", .cannotOpen,
            "the pooler rejects it, so remove it from the address and PGOPTIONS, and use ALTER ROLE … SET"
        ),
        ("no such database", .cannotOpen, "check its name in the address, and the pooler's list of databases"),
        ("no such user", .cannotOpen, "check the user in the address, and the pooler's list of users"),
        ("user not found", .cannotOpen, "check the user in the address, and the pooler's list of users"),
        ("SSL required", .cannotOpen, "check sslmode"),
        ("pg_hba.conf", .cannotOpen, "check sslmode, and the server's pg_hba.conf"),
        ("certificate", .cannotOpen, "check the host name, sslrootcert, sslcert and sslmode"),
        ("does not support SSL", .cannotOpen, "check sslmode"),
        ("permission denied for", .cannotOpen, "grant the user CONNECT on the database"),
        ("role \"", .cannotOpen, "check the user in the address, or PGUSER"),
        ("authentication", .cannotOpen, "check the user in the address, or PGUSER"),
        ("does not exist", .cannotOpen, "create the database, or check its name in the address or PGDATABASE"),
        ("service ", .cannotOpen, "check PGSERVICE and PGSERVICEFILE"),
        ("invalid ", .cannotOpen, "check the address and the PG… variables"),
        ("standby", .unavailable, "the address must include the primary"),
    ]

    /// The words of the server, of libpq and of PgBouncer. "password" alone may be part of a host's or a database's name.
    private static let passwordFailures: [String] = [
        "password authentication failed", "no password supplied", "SASL authentication failed",
    ]

    /// Whether the other jobs of a shared transaction can continue without the one that failed with this error.
    var isOfOneJob: Bool {
        isAboutStatement && !code.isTurnLimit && (cause as? PostgresError)?.isStalePlan != true
            || [.interrupted, .permissionDenied].contains(code)
    }

    /// Whether the server or a pooler has closed the connection after this error.
    var endsConnection: Bool { code == .unavailable || code == .cannotOpen }

    var isServerFull: Bool { message.contains(Self.whenFull) }

    init(connectingTo target: PostgresTarget, failure: String) {
        // With sslmode=prefer a failure is reported twice; indented lines are libpq's own advice.
        var lines: [Substring] = []
        for line in failure.split(separator: "\n") where !line.hasPrefix("\t") && !lines.contains(line) {
            lines.append(line)
        }
        let known = failure.contains("translate host") ? nil : Self.knownFailures.first { failure.contains($0.sign) }
        var advice = known?.advice ?? "check the host and port, and that the server is running"
        if advice == Self.whenFull, let limit = target.settings.connections?.limit {
            advice += " (APUS_DATABASE_CONNECTIONS, now \(limit) for each process)"
        }
        self.init(known?.code ?? .unavailable, "\(target.address): \(lines.joined(separator: "; ")); \(advice)")
        isPasswordRejected = Self.passwordFailures.contains { failure.contains($0) }
    }
}
