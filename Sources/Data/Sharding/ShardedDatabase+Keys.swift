import ApusChannels
import ApusPrimitives
import ApusResilience
public import ApusSQL

extension ShardedDatabase {
    private enum Response<T: Sendable>: Sendable {
        case served(T)
        /// This is not thrown, because an error would roll back all transactions that share the commit.
        case rejected(SlotRecord?)
    }

    /// Bounds the redirects and swaps of one call. Only damaged records make a chain longer than the number of shards.
    private static let maxSteps = 2 * maxShards
    private static let frozenPoll = Duration.milliseconds(4)

    /// A `SQLDatabase.transaction` on the shard of `key`. `body` gets the value for the column `slot`, and may write only rows
    /// of `key` in the sharded tables: a move would miss the others.
    ///
    /// - Throws: what `body` throws; `SQLError` as the shard does, `overloaded` beyond `Settings.limits`, `cannotOpen` for
    ///   a shard that is a restored copy, `invalidValue` for a key of another kind.
    @discardableResult
    public func transaction<T: Sendable>(
        for key: some SQLBindable, _ body: @escaping @Sendable (any SQLConnection, _ slot: Int) throws -> T
    ) async throws -> T {
        let key = try layout.key(key)
        let slot: Int = layout.slot(of: key)
        return try await serving(slot) { session, epoch in
            try await session.database.transaction { connection -> Response<T> in
                let found = try session.record(of: slot, .sharedIfWritable, connection)
                guard let record = found, record.takesWrites, record.epoch >= epoch else { return .rejected(found) }
                if record.notesWrites { try session.note(key, in: slot, under: record, connection) }
                return .served(try body(connection, slot))
            }
        }
    }

    /// A `SQLDatabase.read` on the shard of `key`. It sees all earlier commits for `key`, even during a move.
    ///
    /// - Throws: as `transaction(for:_:)`.
    public func read<T: Sendable>(
        for key: some SQLBindable, _ body: @escaping @Sendable (any SQLConnection) throws -> T
    ) async throws -> T {
        try await read(slot: layout.slot(of: key), body)
    }

    /// Runs one `SELECT` as a `read`. Its columns must have distinct names. If it finds rows, checking the shard costs
    /// no extra statement.
    public func query(_ query: SQLQuery, for key: some SQLBindable) async throws -> [SQLRow] {
        let slot = try layout.slot(of: key)
        if let route = state.withLock({ $0.routes[slot] }) {
            let rows = try await shard(route.shard).use { session in
                let proof = session.proof(of: slot, since: route.epoch)
                return try await session.database.query("SELECT * FROM (\(query)\n) AS found WHERE EXISTS (\(proof))")
            }
            if !rows.isEmpty { return rows }
        }
        return try await read(slot: slot) { try $0.query(query) }
    }

    func read<T: Sendable>(slot: Int, _ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await serving(slot) { session, epoch in
            try await session.database.read { connection -> Response<T> in
                try connection.query(session.proof(of: slot, since: epoch)).isEmpty
                    ? .rejected(session.record(of: slot, .none, connection)) : .served(body(connection))
            }
        }
    }

    private func serving<T: Sendable>(
        _ slot: Int, _ attempt: (ShardSession, _ leastEpoch: Int64) async throws -> Response<T>
    ) async throws -> T {
        let route = try await route(of: slot)
        var name: String = route.shard
        var firstRejection: ContinuousClock.Instant?
        for _ in 0..<Self.maxSteps {
            let shard = shard(name)
            let waited = firstRejection?.duration(to: .now) ?? .zero
            let response: Response<T>
            if firstRejection == nil {
                response = try await shard.use { try await attempt($0, route.epoch) }
            } else {
                // Retry with priority: at the back of the queue, the call could run into the next freeze.
                response = try await RequestPriority.$current.withValue(.critical) {
                    try await shard.use { try await attempt($0, route.epoch) }
                }
            }
            switch response {
            case .served(let value):
                if waited > .zero { state.withLock { $0.longestWait = max($0.longestWait, waited) } }
                return value
            case .rejected(let found):
                guard let record = found, !record.serves || record.epoch >= route.epoch else {
                    throw ShardSession.stale(shard.name)
                }
                let since = firstRejection ?? .now
                firstRejection = since
                let origin: SlotAtShard = SlotAtShard(slot: slot, shard: name)
                name = try await searches.run(origin) {
                    // The deadline of the first caller must not fail the others.
                    try await Deadline.$current.withValue(nil) {
                        // Otherwise each step would wait for a connection behind the calls of all other slots.
                        try await RequestPriority.$current.withValue(.critical) {
                            try await self.follow(record, from: origin, since: since)
                        }
                    }
                }
            }
        }
        throw Self.unserved(slot)
    }

    /// Waits for a cutover to end, and returns the shard to try next. It polls without locks, which would delay the mover.
    private func follow(_ first: SlotRecord, from origin: SlotAtShard, since: ContinuousClock.Instant) async throws
        -> String
    {
        let slot: Int = origin.slot
        var search: SlotSearch = SlotSearch(at: origin.shard)
        var found: SlotRecord? = first
        var steps: Int = 0
        while steps < Self.maxSteps {
            guard let record = found else { throw ShardSession.stale(search.shard) }
            learn(record, of: slot, at: search.shard)
            // A later freeze ends the search too, because readers need not wait for it.
            if record.takesWrites || record.serves && record != first { return search.shard }
            let step: SlotSearch.Step = search.rejected(by: record, after: since.duration(to: .now))
            if step == .wait { try await Task.sleep(for: Self.frozenPoll) } else { steps += 1 }
            found = try await shard(search.shard).use { session -> SlotRecord? in
                guard case .swap(let next) = step else {
                    return try await session.database.read { try session.record(of: slot, .none, $0) }
                }
                let before: SlotRecord? = try await session.swap(slot, from: record, to: next)
                return before == record ? next : before
            }
        }
        throw Self.unserved(slot)
    }

    private static func unserved(_ slot: Int) -> SQLError {
        SQLError(.unavailable, "no shard serves slot \(slot); see `apus shards check`")
    }

    private func route(of slot: Int) async throws -> Route {
        if let route = state.withLock({ $0.routes[slot] }) { return route }
        await pollShardsIfDue()
        guard let route = state.withLock({ $0.routes[slot] }) else { throw Self.unknownOwner(of: slot) }
        return route
    }

    static func unknownOwner(of slot: Int) -> SQLError {
        SQLError(.unavailable, "slot \(slot) is on a shard that has not responded yet")
    }
}
