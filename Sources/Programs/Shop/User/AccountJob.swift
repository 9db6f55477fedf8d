import ApusSQL
import ApusSecurity

/// Work that is committed with a change of an account, and repeated until it succeeds. An account has at most one of each kind.
struct AccountJob: Sendable, Decodable {
    enum Kind: String, SQLBindable, Decodable {
        case endSessions, erase, replicate, mailReset
        /// Erases the data that requests and mails in flight during `erase` have written since.
        case eraseAgain
    }

    /// The time after which another instance takes over a job.
    static let leaseMilliseconds: Int64 = 10_000
    private static let maxClaimed: Int = 16

    let userID: String
    let kind: Kind
    let id: String
    let requestedAt: Int64
    /// The hash of the deleted address, by which `erase` finds the mails that have no user ID.
    let addressDigest: String?

    /// Returns the statement that adds a job. A running one gets a new ID, so that it runs again with the new state.
    static func adding(_ kind: Kind, for userID: String, at time: Int64, addressDigest: String? = nil) -> SQLQuery {
        // A request for a mail joins the one that is being sent.
        let restart: SQLQuery = kind == .mailReset ? "" : ", id = excluded.id, due_at = excluded.due_at"
        return """
            INSERT INTO account_jobs (user_id, kind, id, requested_at, due_at, address_digest)
            VALUES (\(userID), \(kind), \(Secrets.newToken()), \(time), \(time), \(addressDigest))
            ON CONFLICT (user_id, kind) DO UPDATE SET requested_at = excluded.requested_at\(restart)
            """
    }

    /// Takes the lease of some jobs that are due.
    static func claim(in database: any SQLDatabase, now: Int64) async throws -> [AccountJob] {
        let due: SQLQuery = """
            SELECT user_id, kind, id, requested_at, address_digest FROM account_jobs WHERE due_at <= \(now)
            ORDER BY due_at LIMIT \(maxClaimed)
            """
        // An idle service does not take the write lock.
        guard try await !database.query(due).isEmpty else { return [] }
        return try await database.transaction { connection in
            let jobs: [AccountJob] = try connection.query(due, as: AccountJob.self)
            for job in jobs { try connection.execute(job.postponing(until: now + leaseMilliseconds)) }
            return jobs
        }
    }

    func postponing(until time: Int64) -> SQLQuery {
        "UPDATE account_jobs SET due_at = \(time) WHERE user_id = \(userID) AND id = \(id)"
    }

    var removal: SQLQuery { "DELETE FROM account_jobs WHERE user_id = \(userID) AND id = \(id)" }
}
