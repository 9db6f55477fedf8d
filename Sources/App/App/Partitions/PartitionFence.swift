import ApusChannels

/// The epoch of a partition's owner. Every database of the partition stores the highest, and every commit compares them.
///
/// A takeover excludes all writers, so none can commit under an epoch that a successor has raised. A failover can
/// take the stored epoch back, so an owner is also bound to the runs of the PostgreSQL servers that it has found.
struct PartitionFence: Sendable {
    /// The row of `apus_partition`.
    struct Row: Decodable, Sendable, Equatable {
        let identity: String
        let number: Int
        let epoch: Int64
    }

    static let table: String = "apus_partition"
    static let creation: SQLQuery =
        "CREATE TABLE apus_partition (identity TEXT NOT NULL, number BIGINT NOT NULL, owner_epoch BIGINT NOT NULL)"
    static let error: SQLError = SQLError(.unavailable, "another process owns this partition now")

    /// The start of the server in microseconds, which differs after a failover or a restart.
    static let serverStart: SQLQuery = "CAST(extract(epoch FROM pg_postmaster_start_time()) * 1000000 AS BIGINT)"

    let epoch: Int64
    /// The `serverStart` of each PostgreSQL server before the epoch was chosen.
    var servers: [(location: DataLocation, start: Int64)] = []
    /// Sent when this owner must stop.
    let lost: Signal<Void> = Signal()

    static func read(_ connection: any SQLConnection) throws -> Row? {
        try connection.queryOne("SELECT identity, number, owner_epoch AS epoch FROM apus_partition", as: Row.self)
    }

    /// Returns a number that changes whenever the database may have lost commits, or nil for a file.
    static func start(of stored: StoredDatabase) async throws -> Int64? {
        stored.isOnServer ? try await stored.database.query("SELECT \(serverStart)")[0].decode(at: 0) as Int64 : nil
    }

    /// Returns the condition on `apus_partition` under which this owner must stop.
    func violation(at location: DataLocation?) -> SQLQuery {
        guard let server = servers.first(where: { $0.location == location }) else { return "owner_epoch <> \(epoch)" }
        return "owner_epoch <> \(epoch) OR \(Self.serverStart) <> \(server.start)"
    }

    /// - Throws: `error` if another process has taken this epoch or a later one.
    func raise(_ connection: any SQLConnection) throws {
        let count = try connection.execute(
            "UPDATE apus_partition SET owner_epoch = \(epoch) WHERE owner_epoch < \(epoch)")
        guard count == 1 else { throw Self.error }
    }

    /// Fails the transaction by violating a constraint, which needs neither a round trip of its own nor a write.
    func check(at location: DataLocation?, _ connection: any SQLConnection) throws {
        var query: SQLQuery = "UPDATE apus_partition SET owner_epoch = NULL WHERE \(violation(at: location))"
        query.isAssertion = true
        try connection.execute(each: [query])
    }

    /// Throws `error` and stops the owner if `check` has caused the failure.
    func recognize(_ failure: SQLError) throws {
        guard failure.code == .notNullViolation, failure.message.contains("owner_epoch") else { return }
        lost.send()
        throw Self.error
    }
}
