extension RedisClient {
    /// Sends commands without waiting for each reply, and in a cluster to all their primaries concurrently.
    ///
    /// It is not atomic. Commands for one key run in order, unless the server temporarily rejects some of them, which
    /// are then resent one by one.
    ///
    /// - Returns: a reply for each, which is `.error` if the server rejected it.
    /// - Throws: if a server cannot be reached; any of the commands may have happened.
    public func pipeline(_ commands: [RedisCommand]) async throws -> [RedisValue] {
        guard !commands.isEmpty else { return [] }
        for index in commands.indices { try commands[index].checkSharing() }
        if topology.known(for: nil) == nil { try await send("PING") }
        guard topology.isCluster else { return try await pipelineToOneNode(commands) }
        let groups = Dictionary(grouping: commands.indices) { topology.known(for: commands[$0].slot)?.endpoint }
        do {
            return try await withThrowingTaskGroup(of: ([Int], [RedisValue]).self) { group in
                for indices in groups.values {
                    group.addTask {
                        let part = try await self.pipelineToOneNode(indices.map { commands[$0] })
                        return (indices, part)
                    }
                }
                var replies = Array(repeating: RedisValue.null, count: commands.count)
                for try await (indices, part) in group {
                    for (index, reply) in zip(indices, part) { replies[index] = reply }
                }
                return replies
            }
        } catch var error as RedisError {
            error.mayHaveHappened = error.mayHaveHappened || groups.count > 1
            throw error
        }
    }

    /// Runs commands between `MULTI` and `EXEC`: all or none, with no other command in between. In a cluster, their keys
    /// must have one slot.
    ///
    /// - Returns: a reply for each, which is `.error` if it failed when it ran; Redis does not undo the others.
    public func transaction(_ commands: [RedisCommand]) async throws -> [RedisValue] {
        for command in commands { try command.checkSharing() }
        return try await perform(commands.asTransaction, repeatable: false).ofTransaction() ?? []
    }

    /// Lends an exclusive connection, for `WATCH` and other commands that change its state. Nothing is retried.
    ///
    /// - Parameter key: in a cluster, chooses the primary.
    public func withConnection<Value>(for key: String? = nil, _ body: (ExclusiveRedisConnection) async throws -> Value)
        async throws -> Value
    {
        do {
            let node = try await topology.node(for: key.map(HashSlot.of(text:)))
            return try await node.withExclusiveConnection(until: topology.dialer.deadline) { connection in
                let lent = ExclusiveRedisConnection(connection, dialer: topology.dialer)
                defer { lent.end() }
                return try await body(lent)
            }
        } catch let error as RedisError {
            topology.suspect()
            throw error
        }
    }

    private func pipelineToOneNode(_ commands: [RedisCommand]) async throws -> [RedisValue] {
        let deadline = topology.dialer.deadline
        var replies = try await perform(commands, repeatable: commands.allSatisfy { $0.isRepeatable }, isAtomic: false)
        guard replies.firstError != nil else { return replies }
        let node = topology.known(for: commands.slot)?.endpoint
        for index in replies.indices {
            guard case .error = replies[index] else { continue }
            do {
                let command = commands[index]
                replies[index] = try await recover(
                    [command], repeatable: command.isRepeatable, after: (.success([replies[index]]), node),
                    until: deadline)[0]
            } catch let error as RedisError where !error.mayHaveHappened {
                // Keep the server's rejection as the command's reply.
            }
        }
        return replies
    }
}

extension [RedisCommand] {
    var asTransaction: [RedisCommand] { [RedisCommand("MULTI")] + self + [RedisCommand("EXEC")] }
}

extension [RedisValue] {
    /// Returns the result of `EXEC`, or throws the error of a command that could not be queued.
    func ofTransaction() throws(RedisError) -> [RedisValue]? {
        if let text = firstError { throw RedisError(reply: text) }
        return try last?.optional?.elements()
    }
}
