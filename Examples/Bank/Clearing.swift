import ApusApp
import ApusCoordination

struct Payment: Codable { let id: String, cents: Int }

/// A lock: a job bundles the pending payments into a file for the clearing house. No payment may be in two files.
struct Clearing: Component {
    static let migrations: [SQLMigration] = [
        SQLMigration(
            "1 files",
            statements: ["CREATE TABLE pending (line TEXT PRIMARY KEY)", "CREATE TABLE files (body TEXT NOT NULL)"])
    ]
    static let pay: RPCMethod<Payment, NoContent> = .init("Clearing.Pay", .idempotent, rest: "PUT /payments/{id}")
    static let files: RPCMethod<NoContent, [String]> = .init("Clearing.Files", .safe, rest: "GET /clearing/files")
    static let maxLines: Int = 1_000

    static func build(_ app: ComponentContext) {
        let locks = LockClient(store: app.store, holder: app.instance.id, logger: app.logger)
        // An instance that is paused loses its claim on a run, and then continues it beside another instance.
        app.every(.seconds(15), "clear") {
            try await locks.mutex("clearing").withLock(waitingAtMost: .seconds(15)) { held in
                // The read is fenced too, so that an earlier holder cannot write after it.
                let lines: [String] = try await app.database.transaction(fencedBy: held.token) { sql in
                    try sql.query("SELECT line FROM pending ORDER BY 1 LIMIT \(maxLines)").map { try $0.decode("line") }
                }
                guard !lines.isEmpty else { return }
                // This stands for slow work, such as signing, which must not block the database.
                let body = lines.joined(separator: "\n")
                // If this process was paused and another holder has read these lines, the database rejects the token.
                try await app.database.transaction(fencedBy: held.token) { sql in
                    try sql.execute("INSERT INTO files (body) VALUES (\(body))")
                    try sql.execute("DELETE FROM pending WHERE line IN (\(list: lines))")
                }
            }
        }

        app.expose(pay, to: .users, example: Payment(id: "1", cents: 1_200)) { payment in
            guard payment.cents > 0 else { throw Problem.unprocessable("Invalid amount.") }
            let line = "\(try Caller.current.user) \(payment.id) \(payment.cents)"
            return try await app.once("pay", key: payment.id, for: payment) { sql in
                try sql.execute("INSERT INTO pending (line) VALUES (\(line))")
                return NoContent()
            }
        }
        app.expose(files, to: .scope("clerk")) { _ in
            try await app.database.query("SELECT body FROM files ORDER BY 1").map { try $0.decode("body") }
        }
    }
}
