public import ApusCRDT
import ApusObservability
public import ApusPrimitives
public import ApusResilience
import ApusRuntime
public import ApusSQL
public import Logging

/// One site's replica of CRDTs by key, stored in its SQL database. It serves reads and writes during a partition.
///
/// ```swift
/// try await database.migrate(CRDTStore<ORSet<String>>.migrations)
/// let tags = CRDTStore<ORSet<String>>("tags", database: database, peers: [CRDTPeer("lisbon", addresses: [("10.1.0.5", 7400)])])
/// // Run `tags`, which is a `Service`, and serve `tags.service`.
/// try await tags.update("photo-1", .eventual) { set, change in set.insert("sea", at: change.replica) }
/// ```
///
/// Several processes may share the database. It has no linearizable or serializable calls.
public final class CRDTStore<Value: CRDT>: Sendable {
    /// The context of an update.
    public struct Change {
        public let replica: ReplicaID
        /// The time of day, for `LWWRegister`.
        public let milliseconds: Int64
        /// The transaction that stores the value.
        public let connection: any SQLConnection
    }

    /// Merges what a peer has sent into the value of a key, and may keep other tables in step with it.
    public typealias Merge = @Sendable (_ key: String, inout Value, _ incoming: Value, Change) throws -> Void

    /// The last time that this process reached the end of a peer's changes.
    struct Contact {
        let time: MonotonicTime
        let seen: [Int64: Int64]
    }

    struct Observer {
        var onUpdate: (@Sendable () -> Void)?
    }

    /// The database no longer has what this process has written to it.
    private struct RolledBack: Error {}

    /// The same for every `Value`; stores of different names share the tables.
    public static var migrations: [SQLMigration] { CRDTTables<Value>.migrations }

    public let offer = ConsistencyOffer(
        "a store of CRDTs", reads: [.readYourWrites, .boundedStaleness, .eventual],
        writes: [.readYourWrites, .boundedStaleness, .eventual])
    let name: String
    let database: any SQLDatabase
    let peers: [CRDTPeer]
    let settings: CRDTStoreSettings
    let merging: Merge
    let identity: WriterIdentity
    let logger: Logger
    /// By the name of the peer.
    let contacts = Locked<[String: Contact]>([:])
    /// The cursor of the peer that has read furthest from this process.
    let furthestReader = Locked(ChangeCursor())
    let observer: Locked<Observer> = Locked(Observer())

    /// - Parameters:
    ///   - name: the same at every site; letters and digits.
    ///   - peers: all other sites. Staleness and garbage collection take only these into account.
    ///   - milliseconds: the wall clock; nil for the system's.
    public init(
        _ name: String, database: any SQLDatabase, peers: [CRDTPeer] = [],
        settings: CRDTStoreSettings = CRDTStoreSettings(),
        time: TimeSource = .continuous, milliseconds: (@Sendable () -> Int64)? = nil,
        logger: Logger = Logger(label: "apus.crdt"), merging: Merge? = nil
    ) {
        precondition(settings.pageKeys >= 1, "pageKeys must be at least 1")
        precondition(settings.grace >= .seconds(3 * WriterIdentity.lifeSeconds), "grace must be at least three days")
        (self.name, self.database, self.peers, self.settings) = (name, database, peers, settings)
        self.merging = merging ?? { _, value, incoming, _ in value.merge(incoming) }
        self.logger = logger.lateBound
        identity = WriterIdentity(
            time: time, milliseconds: milliseconds ?? { WallClock.system.milliseconds })
    }

    /// This site has every write that a peer acknowledged at least this long ago. Nil until it has synced with all.
    public var staleness: Duration? {
        let now = identity.time.now()
        let ages = contacts.withLock { contacts in peers.compactMap { contacts[$0.name].map { now - $0.time } } }
        return ages.count == peers.count ? max(.zero, ages.max() ?? .zero) : nil
    }

    /// The value of a key; the empty one if it has none.
    ///
    /// - Throws: `ConsistencyError`: `unsupported`, `invalidRequest`, `tooStale`; `SQLError` of the local database.
    public func value(
        of key: String, _ consistency: Consistency, otherwise shortfall: Consistency.Shortfall = .fail
    ) async throws -> Answer<Value> {
        try await view(key, consistency, otherwise: shortfall) { value, _ in value }
    }

    /// Reads the value of a key, and other rows of the same snapshot.
    ///
    /// - Throws: as `value`, and what `body` throws.
    public func view<Result: Sendable>(
        _ key: String, _ consistency: Consistency, otherwise shortfall: Consistency.Shortfall = .fail,
        _ body: @escaping @Sendable (Value, any SQLConnection) throws -> Result
    ) async throws -> Answer<Result> {
        try await offer.serve(key, writing: false, consistency, otherwise: shortfall) { consistency in
            let receipt = try admit(consistency)
            return try await database.read { [self] connection in
                let tables = CRDTTables<Value>(store: name, connection: connection)
                try require(consistency.session, in: tables)
                return Answer(try body(tables.row(key).value, connection), receipt)
            }
        }
    }

    /// Changes the value of a key in one local transaction. Peers fetch the change afterwards.
    ///
    /// - Parameter body: may run again, as that of `SQLDatabase.transaction`.
    /// - Throws: as `view`; `invalidRequest` beyond `CRDTStoreSettings.maxValueBytes`.
    @discardableResult
    public func update<Result: Sendable>(
        _ key: String, _ consistency: Consistency, otherwise shortfall: Consistency.Shortfall = .fail,
        _ body: @escaping @Sendable (inout Value, Change) throws -> Result
    ) async throws -> Answer<Result> {
        try await offer.serve(key, writing: true, consistency, otherwise: shortfall) { consistency in
            var receipt = try admit(consistency)
            let written = try await writing { [self] tables, claim in
                try require(consistency.session, in: tables)
                let (result, number) = try change(key, in: tables, by: claim, limit: settings.maxValueBytes, body)
                if let number, !peers.isEmpty { try tables.noteUncopied(key, number: number) }
                return (result, number)
            }
            if let number = written.number {
                receipt.token = SessionToken([String(written.writer, radix: 36): number])
                observer.withLock { $0 }.onUpdate?()
            }
            return Answer(written.result, receipt)
        }
    }

    /// - Returns: the result of `body`, and the number of the change, which is nil if the value is unchanged.
    func change<Result>(
        _ key: String, in tables: CRDTTables<Value>, by claim: WriterIdentity.Claim, limit: Int,
        _ body: (inout Value, Change) throws -> Result
    ) throws -> (Result, Int64?) {
        let (old, now) = (try tables.row(key), identity.milliseconds())
        var value = old.value
        let result = try body(&value, Change(replica: claim.replica, milliseconds: now, connection: tables.connection))
        guard value != old.value else { return (result, nil) }
        // A value that was replaced instead of mutated has lost its context, and its next change would reuse a dot.
        guard old.value.merging(value) == value else {
            throw ConsistencyError(.invalidRequest, "the value of '\(key)' was replaced; change it by its operations")
        }
        let bytes = value.encoded()
        guard bytes.count <= limit || bytes.count <= old.value.encoded().count else {
            throw ConsistencyError(
                .invalidRequest, "the value of '\(key)' would have \(bytes.count) bytes; the limit is \(limit)")
        }
        return (result, try tables.save(value, as: bytes, for: key, over: old, by: claim.id, milliseconds: now))
    }

    /// Runs a transaction under a replica ID whose earlier changes the database has not lost in a failover or restore.
    func writing<Result: Sendable>(
        _ body: @escaping @Sendable (CRDTTables<Value>, WriterIdentity.Claim) throws -> (Result, Int64?)
    ) async throws -> (result: Result, number: Int64?, writer: Int64) {
        for _ in 0..<2 {
            let claim = identity.claim()
            do {
                let (result, number) = try await database.transaction { [name] connection in
                    let tables = CRDTTables<Value>(store: name, connection: connection)
                    guard try tables.lastChange(of: claim.id) >= claim.committed else { throw RolledBack() }
                    return try body(tables, claim)
                }
                if let number { identity.committed(number, by: claim) }
                return (result, number, claim.id)
            } catch is RolledBack {
                logger.warning(
                    "the database has lost changes; writing under a new replica ID", metadata: ["store": "\(name)"])
                identity.abandon(claim)
            } catch let error as SQLError where error.code == .outcomeUnknown {
                // A peer may have fetched a change that this database then loses.
                identity.abandon(claim)
                throw error
            }
        }
        throw SQLError(.conflict, "the database of the store \(name) keeps losing changes")
    }

    private func admit(_ consistency: Consistency) throws(ConsistencyError) -> Receipt {
        let staleness = staleness
        guard consistency.admits(staleness) else {
            let since = staleness.map { "for \(Int($0.seconds * 1000)) ms" } ?? "yet"
            throw ConsistencyError(
                .tooStale, "the store \(name) has not caught up with all peers \(since)",
                retry: .after(settings.interval))
        }
        return Receipt(consistency.level, staleness: staleness)
    }

    private func require(_ session: SessionToken, in tables: CRDTTables<Value>) throws {
        guard !session.positions.isEmpty else { return }
        let seen = try tables.seen()
        guard session.positions.allSatisfy({ seen[Int64($0.key, radix: 36) ?? 0, default: 0] >= $0.value }) else {
            throw ConsistencyError(
                .tooStale, "writes of the session have not reached this replica", retry: .after(settings.interval))
        }
    }
}

/// Stores plain values, of which the last write wins. A write wins over a concurrent deletion.
extension CRDTStore: ConsistentStore where Value == LWWRegister<Bytes> {
    public func load(_ key: String, at consistency: Consistency) async throws -> Answer<Bytes?> {
        try await view(key, consistency) { register, _ in register.value }
    }

    public func store(_ value: Bytes?, for key: String, at consistency: Consistency) async throws -> Receipt {
        try await update(key, consistency) { register, change in
            guard let value else { return register.clear() }
            register.set(value, milliseconds: change.milliseconds, at: change.replica)
        }.receipt
    }
}
