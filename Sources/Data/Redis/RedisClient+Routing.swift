import ApusPrimitives
import ApusResilience
import Synchronization

extension RedisClient {
    typealias Attempt = (outcome: Result<[RedisValue], any Error>, from: RedisEndpoint?)

    private static let pauses = RetryPolicy(
        maxAttempts: .max, baseDelay: .milliseconds(10), maxDelay: .milliseconds(250), jitter: .full)

    /// Sends commands to the primary of their first key.
    ///
    /// - Parameters:
    ///   - repeatable: whether they may be resent after a lost reply.
    ///   - isAtomic: whether the rejection of one means that the server has executed none.
    func perform(_ unit: [RedisCommand], repeatable: Bool, isAtomic: Bool = true) async throws -> [RedisValue] {
        let deadline = topology.dialer.deadline
        guard unit.blockingTime == nil, let connection = topology.known(for: unit.slot)?.ready else {
            return try await recover(unit, repeatable: repeatable, isAtomic: isAtomic, after: nil, until: deadline)
        }
        let outcome: Result<[RedisValue], any Error>
        do {
            let replies = try await connection.send(unit, until: deadline)
            if replies.firstError == nil { return replies }
            outcome = .success(replies)
        } catch {
            outcome = .failure(error)
        }
        return try await recover(
            unit, repeatable: repeatable, isAtomic: isAtomic, after: (outcome, connection.endpoint), until: deadline)
    }

    /// Without redirects and retries.
    func send(_ command: RedisCommand, to node: RedisNode) async throws -> RedisValue {
        try await send([command], to: node, until: topology.dialer.deadline)[0].get()
    }

    func send(_ commands: [RedisCommand], to node: RedisNode, until deadline: MonotonicTime) async throws
        -> [RedisValue]
    {
        guard let blockingTime = commands.blockingTime else {
            return try await node.connection().send(commands, until: topology.dialer.deadline)
        }
        return try await node.withExclusiveConnection(until: deadline) {
            try await $0.send(commands, until: topology.dialer.deadline + blockingTime)
        }
    }

    /// Follows redirects, and tries again while that is safe and there is time.
    func recover(
        _ unit: [RedisCommand], repeatable: Bool, isAtomic: Bool = true, after first: Attempt?,
        until deadline: MonotonicTime
    )
        async throws -> [RedisValue]
    {
        defer { recovering.subtract(1, ordering: .relaxed) }
        let isOneTooMany = recovering.add(1, ordering: .relaxed).newValue > max(settings.maxPendingCalls, 1)
        if isOneTooMany, first == nil {
            throw RedisError(
                .overloaded, "\(settings.maxPendingCalls) calls are waiting for a server", retry: .after(.seconds(1)))
        }
        var last = if let first { first } else { await attempt(unit, until: deadline) }
        var (failures, isUnsure, random) = (0, false, SystemRandomNumberGenerator())
        while true {
            var error: RedisError
            switch last.outcome {
            case .success(let replies):
                guard isAtomic, let text = replies.firstError else { return replies }
                error = RedisError(reply: text)
            case .failure(let failure):
                guard let failure = failure as? RedisError else { throw failure }
                error = failure
            }
            let redirect = last.from.flatMap { Redirect(error, from: $0) }
            if redirect == nil, error.retry == .never, case .success(let replies) = last.outcome { return replies }
            isUnsure = isUnsure || error.mayHaveHappened
            error.mayHaveHappened = isUnsure
            if redirect?.isTemporary != true, error.code != .overloaded { topology.suspect() }
            if error.code.rawValue == "READONLY", !topology.mayChange { topology.known(for: nil)?.renewConnections() }
            failures += 1
            // Follow the first redirects immediately, and then back off in case they form a loop.
            let delay =
                redirect != nil && failures < 4 ? .zero : Self.pauses.delay(afterAttempt: failures, using: &random)
            guard redirect != nil || error.retry != .never && error.code != .overloaded, repeatable || !isUnsure,
                !isOneTooMany, TimeSource.continuous.now() + delay < deadline
            else { throw error }
            if delay > .zero { try await TimeSource.continuous.sleep(for: delay) }
            last = await attempt(unit, redirect: redirect, until: deadline)
        }
    }

    private func attempt(_ unit: [RedisCommand], redirect: Redirect? = nil, until deadline: MonotonicTime) async
        -> Attempt
    {
        do {
            let node = try await reach(unit, redirect: redirect, until: deadline)
            let asking = redirect?.isTemporary == true ? [RedisCommand("ASKING")] : []
            let replies = try await send(asking + unit, to: node, until: deadline)
            return (.success(Array(replies.dropFirst(asking.count))), node.endpoint)
        } catch {
            return (.failure(error), nil)
        }
    }

    /// Finds the node and waits for its connection, both of which may have begun for another call.
    private func reach(_ unit: [RedisCommand], redirect: Redirect?, until deadline: MonotonicTime) async throws
        -> RedisNode
    {
        do {
            return try await Deadline.$current.withValue(nil) {
                try await Deadline(expires: deadline).run { [topology] in
                    let node =
                        if let redirect { try topology.node(at: redirect.target) } else {
                            try await topology.node(for: unit.slot)
                        }
                    if unit.blockingTime == nil { _ = try await node.connection() }
                    return node
                }
            }
        } catch let late as ResilienceError {
            throw late.cause as? RedisError
                ?? RedisError(
                    .timeout, "no connection to Redis within \(DurationText.rounded(settings.timeout))",
                    retry: .after(.zero))
        }
    }
}

extension [RedisCommand] {
    var slot: Int? { lazy.compactMap(\.slot).first }

    /// Nil if none blocks.
    var blockingTime: Duration? {
        var total: Duration?
        for index in indices where !self[index].traits.isDisjoint(with: .mayBlock) {
            if let time = self[index].blockingTime { total = (total ?? .zero) + time }
        }
        return total
    }
}

extension [RedisValue] {
    var firstError: String? {
        for index in indices {
            if case .error(let text) = self[index] { return text }
        }
        return nil
    }
}
