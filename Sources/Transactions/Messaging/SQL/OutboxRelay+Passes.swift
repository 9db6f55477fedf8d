import ApusResilience
import ApusSQL
import Logging

extension OutboxRelay {
    func relayUntilCancelled() async {
        var outage = Outage("relay the outbox", logger: logger)
        var state = State()
        let fresh = Backoff(from: interval, to: max(interval, Self.maxPollInterval))
        var backoff: Backoff = fresh
        while !Task.isCancelled {
            do {
                try await relay(&state)
                if state.paused.isEmpty { outage.end() }
            } catch {
                if Task.isCancelled { return }
                if state.hasMore { outage.note(error) } else { try? await outage.pause(after: error) }
                if link != nil { continue }
            }
            guard !state.hasMore else { continue }
            guard let link, state.paused.isEmpty else {
                try? await Task.sleep(for: interval)
                continue
            }
            if state.rest > .zero { try? await Task.sleep(for: state.rest) }
            if state.isActive { backoff = fresh }
            await link.wait(backoff.next())
        }
    }

    /// Relays one batch of each topic. A topic that fails does not hold up the others.
    func relay(_ state: inout State) async throws {
        state.hasMore = false
        state.rest = .zero
        state.paused = state.paused.filter { $0.value > .now }
        state.isActive = true
        // The feed is emptied in any case, since the reads below find its rows.
        if let only = link?.feed.takeOnlyRow(), partitioning == nil, !state.needsRead {
            let start: ContinuousClock.Instant = .now
            let isDone: Bool = (try? await transfer(only)) == true
            noteRead(since: start, &state)
            if isDone { return }
        }
        state.isActive = false
        state.needsRead = true
        var previous: String = ""
        var failure: (any Error)?
        var isAtEnd: Bool = false
        while !isAtEnd, let batch = try await read(after: previous, &state) {
            defer { previous = batch.topic }
            isAtEnd = batch.isLastTopic
            state.isActive = true
            guard state.paused[batch.topic] == nil else { continue }
            do {
                try await relay(batch, after: previous, &state)
            } catch {
                failure = error
                if Self.reachesOtherGroups(error) { state.paused[batch.topic] = .now + Self.partialBackoff }
            }
        }
        if let failure { throw failure }
        state.needsRead = state.hasMore || state.rest > .zero
    }

    private func read(after previous: String, _ state: inout State) async throws -> OutboxBatch? {
        let start: ContinuousClock.Instant = .now
        defer { noteRead(since: start, &state) }
        return try await OutboxBatch.next(after: previous, in: database)
    }

    /// Keeps the relay from spending all its time on slow reads.
    private func noteRead(since start: ContinuousClock.Instant, _ state: inout State) {
        let duration: Duration = .now - start
        if duration > Self.slowRead { state.rest = min(interval, max(state.rest, duration)) }
    }

    private func relay(_ batch: OutboxBatch, after previous: String, _ state: inout State) async throws {
        var mayTransfer: Bool = link?.sharedSchema() != nil
        if mayTransfer, partitioning != nil { mayTransfer = try await !isWaiting(batch.topic, &state) }
        if mayTransfer {
            let isTaken: Bool? = try await transfer(batch)
            if isTaken == true { return state.hasMore = state.hasMore || batch.isFull }
            // The relay of another partition may have set messages aside, so `isWaiting` must not rely on what it knows.
            state.version = nil
            // Another relay was faster, but this one may have read later rows too.
            if isTaken == false, try await !isWaiting(batch.topic, &state) { return state.hasMore = true }
        }
        guard let link, partitioning == nil else { return try await publishAndDelete(batch, &state) }
        let hasRun: Bool = try await link.exclusively {
            // Another relay may have published the batch before this one had the lock.
            guard let current = try await OutboxBatch.next(after: previous, in: database), current.topic == batch.topic
            else { return }
            try await publishAndDelete(current, &state)
        }
        if !hasRun { state.rest = interval }
    }

    /// Moves a batch into the broker with one commit.
    ///
    /// - Returns: false if its rows are not the next ones any more; nil if it needs a `publish`, which can set messages aside.
    private func transfer(_ batch: OutboxBatch) async throws -> Bool? {
        guard let link, let schema = link.sharedSchema(), let messages = try? batch.messages(),
            messages.allSatisfy({ $0.notBefore == nil })
        else { return nil }
        do {
            return try await link.transfer(
                OutboxTransfer(topic: batch.topic, messages: messages) { batch.removal(from: schema, if: $0) })
        } catch let error as MessagingError where error.code != .unavailable || partitioning != nil {
            return nil
        }
    }

    private func publishAndDelete(_ batch: OutboxBatch, _ state: inout State) async throws {
        if let setAside {
            try await publish(batch, orAddTo: setAside, &state)
        } else {
            try await publish(batch.messages(), batch.topic)
        }
        // Match IDs too: another relay may have deleted the rows, and a later commit may have a lower position.
        let range: SQLQuery = "position BETWEEN \(batch.rows[0].position) AND \(batch.last)"
        try await database.execute(
            "DELETE FROM apus_outbox WHERE topic = \(batch.topic) AND \(range) AND id IN (\(list: batch.ids))")
        state.hasMore = state.hasMore || batch.isFull
    }

    /// Returns whether earlier messages of a topic are set aside, so that later ones must follow them.
    private func isWaiting(_ topic: String, _ state: inout State) async throws -> Bool {
        guard let setAside else { return false }
        // A moved key's old partition may set messages aside until this returns, so the table is read afterwards.
        try await partitioning?.waitForEarlierMessages()
        // The result is cached, because only this relay sets aside the messages of its partition's keys.
        let version: Int? = partitioning?.version()
        if version == nil || version != state.version || state.waiting.contains(topic) {
            state.waiting = Set(try await setAside.queues().filter { !$0.isRejected }.map(\.topic))
            state.version = version
        }
        return state.waiting.contains(topic)
    }

    private func publish(_ batch: OutboxBatch, orAddTo table: SetAsideTable, _ state: inout State) async throws {
        if try await isWaiting(batch.topic, &state) {
            return try await table.add(batch.rows, of: batch.topic, because: .order, error: nil)
        }
        let rejection: OutboxBatch.Rejection
        do {
            rejection = try await batch.publishAcceptable(publish)
        } catch {
            try Task.checkCancellation()
            let hasNoSubscriber: Bool = (error as? MessagingError)?.code == .notFound
            guard hasNoSubscriber || (partitioning != nil && state.version == nil) else { throw error }
            state.waiting.insert(batch.topic)
            return try await table.add(
                batch.rows, of: batch.topic, because: hasNoSubscriber ? .noSubscriber : .resharding, error: error)
        }
        try await table.add(rejection.rows, of: batch.topic, because: .rejected, error: rejection.error)
    }
}
