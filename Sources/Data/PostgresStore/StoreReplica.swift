import ApusKV
import ApusPrimitives
import ApusSQL

/// The state that a process has built from a prefix of the log.
struct StoreReplica: Sendable {
    /// How a replica relates to the log after it has read a page.
    enum Progress {
        case current
        case behind
        /// The entries that it needs were deleted.
        case trimmed
        /// The log has lost the last entry that it has applied.
        case diverged
    }

    static let pageSize: Int = 512

    /// Its own clock stays at zero, because the times of leases are in their table.
    var store: KVStore = KVStore(minimumLeaseTTLSeconds: 1)
    /// The last applied entry: its sequence number, the random ID of its batch, and the origin where it was written.
    var seq: Int64 = 0
    var writer: Int64 = 0
    var origin: String = ""
    /// A log that ends below this revision has lost history that this process has seen.
    var minRevision: Int64 = 0

    /// Returns the query for the facts of the server, the last applied entry and the entries after it. A standby returns no row.
    ///
    /// - Parameter source: an expression that changes when the tables may have been replaced by an older copy.
    func nextPage(source: SQLQuery) -> SQLQuery {
        """
        WITH facts AS MATERIALIZED (
            SELECT \(source) AS source, \(StoreTables.now) AS now, \(StoreTables.started) AS started
            WHERE NOT pg_is_in_recovery())
        SELECT * FROM facts LEFT JOIN (
            SELECT *, sum(length(command)) OVER (ORDER BY seq ROWS UNBOUNDED PRECEDING) AS bytes FROM (
                SELECT seq, writer, origin, CASE WHEN seq > \(seq) THEN command END AS command FROM apus_store_log
                WHERE seq >= \(seq) ORDER BY seq LIMIT \(Self.pageSize)) AS entries) AS page
            ON COALESCE(bytes - length(command), 0) < \(SQLResultSize.pageBytes)
        ORDER BY seq
        """
    }

    /// Returns a query with a much smaller result than `nextPage`: the server's time, or no row unless all is as it was.
    func timeIfCurrent(source: SQLQuery, started: Int64) -> SQLQuery {
        """
        SELECT \(StoreTables.now) AS now
        WHERE CASE WHEN NOT pg_is_in_recovery() THEN starts_with(\(origin), \(source)) END
            AND \(StoreTables.started) = \(started)
            AND (SELECT seq = \(seq) AND writer = \(writer) FROM apus_store_log ORDER BY seq DESC LIMIT 1)
        """
    }

    /// Applies the result of `nextPage`.
    mutating func apply(_ page: [SQLRow]) throws -> Progress {
        guard !page.isEmpty else { throw SQLError(.unavailable, "the address leads to a standby") }
        guard page[0]["seq"] != SQLValue.null else { return seq == 0 ? .current : .diverged }
        for (index, row) in page.enumerated() {
            let isKnown: Bool = index == 0 && seq > 0
            guard try row.decode("seq", as: Int64.self) == (isKnown ? seq : seq + 1) else { return .trimmed }
            if isKnown {
                guard try row.decode("writer", as: Int64.self) == writer else { return .diverged }
            } else {
                try replay(Command(decoding: row.decode("command", as: [UInt8].self)))
            }
            (writer, origin) = (try row.decode("writer"), try row.decode("origin"))
        }
        let bytes: Int = try page[page.count - 1].decode("bytes", as: Int?.self) ?? 0
        return page.count < Self.pageSize && bytes < SQLResultSize.pageBytes ? .current : .behind
    }

    /// Applies the next entry. Only commands that succeed are logged, so a compaction in the future is a bump of the revision.
    mutating func replay(_ command: Command) throws {
        if case .compact(let revision) = command {
            try store.compact(advancingTo: revision)
        } else {
            try store.apply(command, at: .zero)
        }
        seq += 1
    }

    /// Returns the revision to jump to if the log may have lost entries, or else nil.
    ///
    /// The clock keeps two restores of the same copy from reaching the same revisions.
    func bump(given facts: SQLRow) throws -> Revision? {
        let isCopy: Bool = try seq > 0 && !origin.hasPrefix(facts.decode("source", as: String.self))
        guard isCopy || store.revision.rawValue < minRevision else { return nil }
        let ahead: Int64 = max(store.revision.rawValue, minRevision) + Revision.restoreBump
        return Revision(max(ahead, try facts.decode("now", as: Int64.self)))
    }

    /// Starts again from the rows of a snapshot, or from nothing if there are none.
    mutating func load(_ snapshot: [SQLRow], hasDiverged: Bool) throws {
        let seen: Int64 = store.revision.rawValue + (hasDiverged ? Revision.restoreBump / 2 : 0)
        self = StoreReplica(minRevision: max(minRevision, seen))
        guard let first = snapshot.first else { return }
        var decoder = SnapshotDecoder()
        for row in snapshot { try decoder.append(row.decode("content", as: [UInt8].self)) }
        store = try decoder.finish(at: .zero)
        (seq, writer) = (try first.decode("seq"), try first.decode("writer"))
    }
}
