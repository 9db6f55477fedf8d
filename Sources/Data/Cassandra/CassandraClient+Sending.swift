import ApusPrimitives
import ApusResilience
import NIOCore
import Synchronization

extension CassandraClient {
    private typealias Call = Locked<CassandraCall<CassandraNode>>
    private typealias Response = (result: CQLResult, coordinator: CassandraConnection)

    func perform(_ statements: [CQLStatement], batch: CQLBatchKind?, options: CQLOptions) async throws -> CQLResult {
        try check(statements, options)
        let deadline = deadline(from: TimeSource.continuous.now())
        var response = try await bounded { try await route(statements, batch: batch, options: options, begin: $0) }
        if response.result.changedSchema, await !topology.awaitSchema(of: response.coordinator, until: deadline) {
            response.result.warnings.append("not all nodes may have the new schema yet")
        }
        return response.result
    }

    /// The next timestamp; it is greater than `earlier` unless that is more than `lead` microseconds ahead.
    func timestamp(after earlier: Int64, within lead: Int64) async throws -> Int64 {
        // The clock is set when the ring is read.
        _ = try await bounded { _ in try await topology.plan(for: nil, spreads: false) }
        let now = TimeSource.continuous.now()
        return topology.clock.withLock { clock in
            clock.follow(earlier, within: lead, at: now)
            return clock.next(at: now)
        }
    }

    /// Enforces the deadline and the limit on pending calls, and sets `mayHaveHappened` in the error.
    ///
    /// - Parameter body: must pass its `Call` to `begin` before it sends any write.
    private func bounded<Value: Sendable>(_ body: @Sendable (_ begin: (Call) -> Void) async throws -> Value)
        async throws
        -> Value
    {
        defer { pendingCalls.subtract(1, ordering: .relaxed) }
        guard pendingCalls.add(1, ordering: .relaxed).newValue <= max(settings.maxPendingCalls, 1) else {
            throw CassandraError(
                .overloaded, "\(settings.maxPendingCalls) calls are under way", retry: .after(.seconds(1)))
        }
        let start = TimeSource.continuous.now()
        budget.withLock { $0.recordCall(at: start) }
        let begun = Locked<Call?>(nil)
        do {
            return try await deadline(from: start).run { try await body { call in begun.withLock { $0 = call } } }
        } catch {
            let late = CassandraError(
                .timeout, "no response within \(DurationText.rounded(TimeSource.continuous.now() - start))",
                retry: CassandraError.soon)
            guard let failure = error is ResilienceError ? late : error as? CassandraError else { throw error }
            throw failure.with(mayHaveHappened: begun.withLock { $0 }?.withLock { $0.mayHaveHappened } ?? false)
        }
    }

    private func deadline(from start: MonotonicTime) -> Deadline { Deadline(after: settings.timeout, from: start) }

    private func check(_ statements: [CQLStatement], _ options: CQLOptions) throws(CassandraError) {
        let most = Int(UInt16.max)
        let fault: String? =
            if statements.contains(where: { $0.kind == .choiceOfKeyspace }) {
                "USE would change a shared connection: name the keyspace in the URL, or before the table"
            } else if !(1...most).contains(statements.count) {
                "a batch has 1 to \(most) statements"
            } else if statements.contains(where: { $0.values.count > most }) {
                "a statement has at most \(most) values"
            } else if options.serialConsistency != .serial, options.serialConsistency != .localSerial {
                "the serial consistency must be serial or localSerial"
            } else if options.timestamp ?? 0 < 0 {
                "a timestamp cannot be negative"
            } else {
                nil
            }
        if let fault { throw CassandraError(.invalid, fault) }
    }

    private func route(
        _ statements: [CQLStatement], batch: CQLBatchKind?, options: CQLOptions, begin: (Call) -> Void
    ) async throws -> Response {
        var bound: [BoundStatement] = []
        for statement in statements {
            let prepared = statement.values.isEmpty ? nil : try await prepared(statement.text)
            bound.append(try BoundStatement(statement, prepared: prepared))
        }
        let kind = statements.contains { $0.kind == .conditional } ? .conditional : statements[0].kind
        let isIdempotent = statements.allSatisfy(\.isIdempotent)
        let isPaxos = kind == .conditional || options.consistency == .serial || options.consistency == .localSerial
        let plan = try await topology.plan(for: bound[0], spreads: !isPaxos)
        let call = Call(CassandraCall(plan: plan, kind: kind, isIdempotent: isIdempotent, maxTries: settings.maxTries))
        begin(call)
        // All attempts share a timestamp, or a late one could overwrite what was written after the call.
        let timestamp = options.timestamp ?? topology.clock.withLock { $0.next(at: TimeSource.continuous.now()) }
        let run: @Sendable (Int) async throws -> Response = { [self, bound] _ in
            try await tryNodes(of: call) { connection in
                let result = try await send(bound, on: connection, for: call) { bound in
                    batch.map { .batch(bound, kind: $0, options: options, timestamp: timestamp) }
                        ?? .statement(bound[0], options: options, timestamp: timestamp)
                }
                return (result, connection)
            }
        }
        // Paxos is not hedged, because two rounds for one key would only contend.
        guard isIdempotent, !isPaxos, plan.count > 1, let hedge else { return try await run(1) }
        do {
            return try await hedge.run(run)
        } catch is CassandraError {
            throw call.withLock { $0.error }
        }
    }

    /// - Parameter attempt: notifies `call` when it sends, and wraps later errors in `Unanswered`.
    private func tryNodes<Value>(of call: Call, _ attempt: (CassandraConnection) async throws -> Value) async throws
        -> Value
    {
        while let node = call.withLock({ $0.next() }) {
            try Task.checkCancellation()
            do {
                return try await attempt(node.connection())
            } catch let error as CassandraError {
                call.withLock { $0.failed(error, wasSending: false) }
            } catch let sent as Unanswered {
                call.withLock { $0.failed(sent.error, wasSending: true) }
                let addsLoad =
                    sent.error.mayHaveHappened && sent.error.code != .unreachable && sent.error.retry != .never
                if addsLoad, !budget.withLock({ $0.withdraw(at: TimeSource.continuous.now()) }) { break }
            }
        }
        throw call.withLock { $0.error }
    }

    private struct Unanswered: Error {
        let error: CassandraError
    }

    private func exchange<Value>(
        _ request: CQLFrame, on connection: CassandraConnection, for call: Call, _ read: (CQLResponse) throws -> Value
    ) async throws -> Value {
        call.withLock { $0.sending() }
        do {
            guard request.body.readableBytes <= settings.maxRequestBytes else {
                throw CassandraError(
                    .invalid,
                    "the request has \(request.body.readableBytes) bytes, more than \(settings.maxRequestBytes)")
            }
            return try read(await connection.send(request))
        } catch let error as CassandraError {
            throw Unanswered(error: error)
        }
    }

    /// Prepares any statement that this node lacks, because another node prepared it or this one has restarted.
    private func send(
        _ statements: [BoundStatement], on connection: CassandraConnection, for call: Call,
        as request: ([BoundStatement]) -> CQLFrame
    ) async throws -> CQLResult {
        var (statements, rounds) = (statements, 0)
        while true {
            let response = try await exchange(request(statements), on: connection, for: call) { response in
                if case .unprepared = response { response } else { CQLResponse.result(try response.result()) }
            }
            guard case .unprepared(let id) = response else { return try response.result() }
            call.withLock { $0.recordNotExecuted() }
            rounds += 1
            guard rounds <= statements.count + 1,
                let text = statements.first(where: { $0.prepared?.id == id })?.statement.text
            else { throw CassandraError.unreachable("\(connection.endpoint) does not keep prepared statements") }
            let prepared = try remember(await connection.send(.prepare(text)), for: text)
            // The table may have been recreated with other types.
            statements = try statements.map {
                $0.statement.text == text && $0.prepared != prepared
                    ? try BoundStatement($0.statement, prepared: prepared) : $0
            }
        }
    }

    private func prepared(_ text: String) async throws -> PreparedStatement {
        if let known = topology.prepared.withLock({ $0[text] }) { return known }
        let plan = try await topology.plan(for: nil, spreads: true)
        let call = Call(CassandraCall(plan: plan, kind: .read, isIdempotent: true, maxTries: settings.maxTries))
        return try await tryNodes(of: call) { connection in
            try await exchange(.prepare(text), on: connection, for: call) { try remember($0, for: text) }
        }
    }

    private func remember(_ response: CQLResponse, for text: String) throws(CassandraError) -> PreparedStatement {
        guard case .prepared(let prepared) = response else { throw .unexpected("expected a prepared statement") }
        topology.prepared.withLock { known in
            if known[text] == nil, known.count >= settings.maxPreparedStatements { known.removeAll() }
            known[text] = prepared
        }
        return prepared
    }
}
