extension StoredDatabase {
    /// Returns the state of the shards, or nil unless this database is the first of several.
    public func shards() async throws -> DatabaseSchema.Sharding.State? {
        guard let sharding = schema.sharding, try await hasBegun(sharding.migrations) else { return nil }
        return try await database.read(sharding.state)
    }

    /// Checks that there is no second shard that this database does not know.
    func checkShards() async throws {
        // The state is read last, because another process may be creating the shards.
        guard schema.sharding != nil, let second = try await Self.existing(schema, shard: 2, of: layout, at: location)
        else { return }
        defer { second.close() }
        guard try await shards() == nil else { return }
        // A merge leaves the further shards behind, out of use.
        guard try await hasBegun(schema.sharding?.migrations ?? []), try await !second.isInUse() else {
            throw AppError("\(self) is new, or older than the further shards of \(schema.name) beside it; put it back")
        }
    }

    /// Opens a further shard, wherever it is in use.
    func openShard(_ number: Int, creates: Bool = false, acceptsMerged: Bool = false) async throws -> StoredDatabase {
        let stored = try await StoredDatabase(
            schema, shard: number, of: layout, at: location, for: purpose, creates: creates
        ).followingMoves()
        if !creates, try await stored.isVacant() {
            stored.close()
            throw AppError(
                "\(stored) is empty, and should have shard \(number) of \(schema.name); \(layout.restoreAdvice)")
        }
        if !acceptsMerged, try await stored.isMerged() {
            stored.close()
            throw AppError(
                "the merge of the shards of \(schema.name) is incomplete; start \(layout.application) to complete it")
        }
        return stored
    }

    func isMerged() async throws -> Bool {
        try await database.read { try self.residence($0)?.state } == .merged
    }
}
