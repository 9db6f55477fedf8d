import ApusChannels
import ApusObservability
import ApusPrimitives
public import ApusResilience
public import ApusSQL
public import Logging

/// Tables with one shard key, over many databases.
///
///     try await orders.transaction(for: customer) { connection, slot in
///         try connection.execute("INSERT INTO orders (slot, customer, id) VALUES (\(slot), \(customer), \(id))")
///     }
///
/// Slot ownership is stored in the shards and checked inside each transaction. Cached routes are only hints, and no
/// clock or other server is involved. Run it as a `Service`, so that it detects a restored shard.
public final class ShardedDatabase: Sendable {
    /// Opens the database of the named shard, which may be one added later. It is called again after a failure.
    public typealias Open = @Sendable (_ name: String) async throws -> any SQLDatabase

    public struct Settings: Sendable {
        /// The limits on running and waiting calls for each shard. Further calls fail with `overloaded`.
        public var limits = Bulkhead.Configuration(maxConcurrent: 256, maxWaiting: 1_024, maxWait: .seconds(5))
        /// How long a call to all shards waits for one, before it counts as missing.
        public var shardTimeout = Duration.seconds(5)
        /// How often `run` advances the pulses. Restoring a backup younger than two intervals may go undetected.
        public var pulseInterval = Duration.seconds(1)

        public init() {}
    }

    /// The shard that is believed to serve a slot, and the highest epoch that the slot is known to have had.
    struct Route {
        let shard: String
        let epoch: Int64
    }

    struct SlotAtShard: Hashable {
        let slot: Int
        let shard: String
    }

    struct State {
        var shards: [String: Shard] = [:]
        var routes: [Route?]
        var nextPoll = ContinuousClock.now
        var longestWait = Duration.zero
    }

    package static let maxShards = 256
    /// The metadata tables, for tools that copy a database. `create` and `add` apply them.
    public static let migrations = [ShardSession.migration]

    let charter: ShardCharter
    let settings: Settings
    let logger: Logger
    let open: Open
    let state: Locked<State>
    /// Calls that one shard has rejected for one slot share the search for its owner.
    let searches: SingleFlight<SlotAtShard, String> = SingleFlight()

    /// Opens shards that `create` has set up. Unavailable ones are tried again when they are needed.
    ///
    /// - Parameter names: some or all of the shards; the others are learned from them.
    /// - Throws: `SQLError`: `misuse` for a name; the error of the first shard, if none can be read.
    public convenience init(
        _ names: [String], settings: Settings = Settings(), logger: Logger = Logger(label: "apus.shards"),
        open: @escaping Open
    ) async throws {
        try Self.check(names)
        let opened = Locked<[String: any SQLDatabase]>([:])
        let once: Open = { name in
            if let database = opened.withLock({ $0[name] }) { return database }
            let database = try await open(name)
            // Do not cache a database that is not a shard, because it may be replaced.
            if try await ShardSession.charter(of: database, named: name) != nil {
                opened.withLock { $0[name] = database }
            }
            return database
        }
        let charter = try await Self.firstCharter(among: names, within: settings.shardTimeout, once)
        self.init(charter, settings: settings, logger: logger.lateBound, open: once)
        for name in names { _ = shard(name) }
        _ = await pollShards()
    }

    private init(_ charter: ShardCharter, settings: Settings, logger: Logger, open: @escaping Open) {
        (self.charter, self.settings, self.logger, self.open) = (charter, settings, logger, open)
        state = Locked(State(routes: Array(repeating: nil, count: charter.layout.slotCount)))
    }

    private static func firstCharter(among names: [String], within limit: Duration, _ open: Open) async throws
        -> ShardCharter
    {
        var failure: (any Error)?
        for name in names {
            do {
                let found = try await waiting(for: name, atMost: limit) {
                    try await ShardSession.charter(of: open(name), named: name)
                }
                if let found { return found }
            } catch {
                failure = failure ?? error
            }
        }
        throw failure ?? SQLError(.cannotOpen, "none of these databases is a shard: \(names.joined(separator: ", "))")
    }

    public var layout: ShardLayout { charter.layout }

    /// The names of all known shards, sorted.
    public var shardNames: [String] { known.filter { $0.pulse != Shard.removed }.map(\.name) }

    /// All known shards, including removed ones.
    var known: [Shard] { state.withLock { Array($0.shards.values) }.sorted { $0.name < $1.name } }

    /// The longest time from a call's first rejection by a moving slot to the start of its successful attempt.
    public var longestWait: Duration { state.withLock { $0.longestWait } }

    /// Returns the last known shard of `key`, or nil if that shard has never responded.
    ///
    /// - Throws: `SQLError.Code.invalidValue` for a key of another kind.
    public func shardName(for key: some SQLBindable) throws -> String? {
        let slot = try layout.slot(of: key)
        return state.withLock { $0.routes[slot]?.shard }
    }

    /// Returns a whole shard, for tables that do not move, such as an outbox. Its calls fail if it is a stale copy.
    ///
    /// - Throws: `SQLError.Code.misuse` for an unknown name.
    public func database(ofShard name: String) throws -> any SQLDatabase { try member(name) }

    /// Applies `migrations` to each shard in sequence. Do not call it during a move.
    public func migrate(_ migrations: [SQLMigration]) async throws {
        for name in shardNames { try await shard(name).migrate(migrations) }
    }

    func member(_ name: String) throws -> Shard {
        guard shardNames.contains(name) else {
            throw SQLError(.misuse, "there is no shard \(name); there are: \(shardNames.joined(separator: ", "))")
        }
        return shard(name)
    }

    func shard(_ name: String) -> Shard {
        state.withLock { state in
            if let known = state.shards[name] { return known }
            let new = Shard(name, of: charter.identity, limits: settings.limits, open: open)
            state.shards[name] = new
            return new
        }
    }

    func learn(_ record: SlotRecord, of slot: Int, at shard: String) {
        state.withLock { state in
            guard state.routes.indices.contains(slot) else { return }
            let known = state.routes[slot]?.epoch ?? 0
            guard record.epoch > known || record.epoch == known && record.state != .arriving else { return }
            state.routes[slot] = Route(shard: record.serves ? shard : record.peer, epoch: record.epoch)
        }
    }

    static func check(_ names: [String]) throws {
        guard (1...maxShards).contains(names.count) else { throw SQLError(.misuse, "name 1 to \(maxShards) shards") }
        for (index, name) in names.enumerated() {
            guard name.wholeMatch(of: /[a-z0-9][a-z0-9_\-]{0,62}/) != nil else {
                throw SQLError(.misuse, "'\(name)' is not the name of a shard: use 1 to 63 of a-z, 0-9, _ and -")
            }
            if names[..<index].contains(name) { throw SQLError(.misuse, "shard \(name) is named twice") }
        }
    }

    static func waiting<T: Sendable>(
        for shard: String, atMost limit: Duration, _ body: @Sendable () async throws -> T
    ) async throws -> T {
        do {
            return try await Deadline.within(limit, body)
        } catch let error as ResilienceError where error.code == .deadlineExceeded {
            throw SQLError(.unavailable, "shard \(shard) did not respond in time", cause: error)
        }
    }
}
