import ApusPrimitives
public import ApusRaft

extension ReplicatedNode {
    /// Proposes a command, and returns once it is applied on this node. If there is no leader, waits for one.
    ///
    /// - Returns: the result of `StateMachine.apply` on this node.
    /// - Throws: `NodeError`, or `CancellationError`. After a cancellation, the command may still take effect.
    public func propose(_ command: some Collection<UInt8> & Sendable) async throws -> Machine.Answer {
        try check(command.count)
        let waiter = ResultWaiter<Machine.Answer>(command)
        return try await withTaskCancellationHandler {
            try await withUnsafeThrowingContinuation { continuation in
                waiter.then = { continuation.resume(with: $0.mapError(\.thrown)) }
                submit(waiter)
            }
        } onCancel: {
            inbox.add { $0.cancel(waiter) }
        }
    }

    /// Proposes a command, and reports the result to a callback.
    ///
    /// - Parameter then: called once with the result of `StateMachine.apply`, on the node's event loop, where it must
    ///   not block. Immediate rejections are reported on the caller's thread.
    public func propose(
        _ command: some Collection<UInt8> & Sendable,
        then: @escaping @Sendable (Result<Machine.Answer, NodeError>) -> Void
    ) {
        do throws(NodeError) {
            try check(command.count)
        } catch {
            return then(.failure(error))
        }
        submit(ResultWaiter(command, then: then))
    }

    private func check(_ commandBytes: Int) throws(NodeError) {
        guard commandBytes <= settings.maximumCommandBytes else {
            throw NodeError(
                .invalidRequest, "the command has \(commandBytes) bytes, the limit is \(settings.maximumCommandBytes)")
        }
    }

    private func submit(_ waiter: ProposalWaiter) {
        do throws(NodeError) {
            try inbox.add(waiter)
        } catch {
            waiter.fail(error)
        }
    }

    /// Reads the state linearizably: the state reflects every command acknowledged on any node before this call.
    ///
    /// - Parameters:
    ///   - mode: how the leader checks that it still leads. `.quorum` asks a majority of the nodes. `.lease` saves that
    ///     round trip by relying on a recent heartbeat, which assumes bounded clock drift.
    ///   - body: runs on the node's event loop and must not block.
    /// - Throws: `NodeError`, `CancellationError`.
    public func read<Value: Sendable>(
        _ mode: ReadMode = .quorum, _ body: @escaping @Sendable (Machine) -> Value
    ) async throws -> Value {
        try await submitRead(mode, body)
    }

    /// Reads the state linearizably, with a callback. Concurrent reads share one round of heartbeats.
    ///
    /// - Parameter body: called once with the state machine or an error. It runs on the node's event loop and must not
    ///   block. An immediate rejection is reported on the caller's thread instead. Do not retain the state machine,
    ///   because the next command would then have to copy the state.
    public func read(_ mode: ReadMode = .quorum, then body: @escaping @Sendable (Result<Machine, NodeError>) -> Void) {
        submit(MachineReader(mode: mode, then: body))
    }

    /// Confirms with a majority that this node is still the leader. Unlike `read`, it does not wait for entries to be
    /// written or applied, so it works even while the disk hangs.
    ///
    /// - Parameter body: called once with this node's state, which may be stale, or with `.notLeader` if this node is
    ///   not the leader. It runs on the node's event loop, or on the caller's thread if the request cannot even be
    ///   queued.
    public func confirmLeadership(then body: @escaping @Sendable (Result<Machine, NodeError>) -> Void) {
        submit(MachineReader(mode: .quorum, isConfirmation: true, then: body))
    }

    private func submitRead<Value: Sendable>(
        _ mode: ReadMode?, _ body: @escaping @Sendable (Machine) -> Value
    ) async throws -> Value {
        let waiter = MachineReader<Machine>(mode: mode)
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                waiter.then = { continuation.resume(with: $0.map(body).mapError(\.thrown)) }
                submit(waiter)
            }
        } onCancel: {
            inbox.add { $0.cancel(waiter) }
        }
    }

    private func submit(_ waiter: ReadWaiter) {
        do throws(NodeError) {
            try inbox.add(waiter)
        } catch {
            waiter.fail(error)
        }
    }

    /// Reads the state of this node, which may be stale by any amount.
    ///
    /// - Throws: `NodeError`: `.overloaded`, `.stopped` or the error that stopped the node; `CancellationError`.
    public func readLocally<Value: Sendable>(_ body: @escaping @Sendable (Machine) -> Value) async throws -> Value {
        try await submitRead(nil, body)
    }

    /// Passes this node's state machine, which may be stale by any amount, to `body`. The closure must neither retain
    /// the machine nor block. It normally runs on the node's event loop. If the read cannot be queued, the closure gets
    /// the error on the caller's thread.
    public func readLocally(then body: @escaping @Sendable (Result<Machine, NodeError>) -> Void) {
        submit(MachineReader(mode: nil, then: body))
    }

    /// Sends a request to `NodeObserver.answer` on the leader, which may be this node. The request is not replicated.
    /// It is held until this node is connected to a leader, and is never resent if it may have had an effect.
    ///
    /// - Parameters:
    ///   - request: the payload. Both it and the response are limited to `NodeSettings.maximumCommandBytes`.
    ///   - then: called once with the response, on the node's event loop, where it must not block. Immediate rejections
    ///     are reported on the caller's thread. An error has `mayHaveHappened` when the request may have reached a
    ///     leader that did not respond.
    public func askLeader(_ request: [UInt8], then: @escaping @Sendable (Result<[UInt8], NodeError>) -> Void) {
        do throws(NodeError) {
            try check(request.count)
            try inbox.add(LeaderRequestWaiter(.application, request, then: then))
        } catch {
            then(.failure(error))
        }
    }

    /// Sends a request to `NodeObserver.answer` on the leader, and returns the response. See `askLeader(_:then:)`.
    ///
    /// - Throws: `NodeError`, `CancellationError`.
    public func askLeader(_ request: [UInt8]) async throws -> [UInt8] {
        try await askLeader(.application, request)
    }

    private func askLeader(_ kind: PeerCall.Kind, _ request: [UInt8]) async throws -> [UInt8] {
        try check(request.count)
        let waiter = LeaderRequestWaiter(kind, request)
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { continuation in
                waiter.then = { continuation.resume(with: $0.mapError(\.thrown)) }
                do throws(NodeError) {
                    try inbox.add(waiter)
                } catch {
                    waiter.finish(.failure(error))
                }
            }
        } onCancel: {
            inbox.add { $0.cancel(waiter) }
        }
    }

    /// Transfers leadership to `target`. Returns once this node knows that `target` leads.
    ///
    /// - Parameter forwarding: if true, a follower forwards the request to the leader; if not, it throws `.notLeader`.
    /// - Throws: `NodeError` `.timeout` if `target` did not take over within twice `RaftOptions.electionTicks`, or
    ///   `.invalidRequest` if `target` is not a voter or already leads; `CancellationError`.
    public func transferLeadership(to target: NodeID, forwarding: Bool = true) async throws {
        let tick: Duration = if case .every(let interval) = settings.ticks { interval } else { .milliseconds(100) }
        try await transferLeadership(
            to: target, forwarding: forwarding, ticks: 2 * settings.raft.electionTicks, tick: tick)
    }

    func transferLeadership(to target: NodeID, forwarding: Bool, ticks: Int, tick: Duration) async throws {
        let from = standing
        if forwarding, from.role != .leader {
            var request = ByteWriter()
            request.write(target.rawValue)
            _ = try await askLeader(.transfer, request.bytes)
        } else if let error = try await withDriver({ $0.transferLeadership(to: target) }) {
            throw error
        }
        let end = ContinuousClock.now + tick * ticks
        while standing.leader != target, ContinuousClock.now < end {
            guard standing.role == .leader || standing.leader == nil || standing.leader == from.leader else { break }
            try await Task.sleep(for: .milliseconds(2))
        }
        guard standing.leader == target else {
            throw NodeError(
                .timeout, "node \(target) is not the leader", retry: .after(.milliseconds(100)), mayHaveHappened: true)
        }
    }

    /// Changes the members; a follower forwards the request to the leader. Changing several voters at once uses a joint
    /// configuration. Returns once the final configuration is committed.
    ///
    /// Add a member as a learner first, and promote it once it has caught up, so that a new node without data does not
    /// delay commits.
    ///
    /// - Throws: `NodeError`: `.changeUnderWay`; `.removed` for a reused ID; `.learnerBehind`; `.invalidRequest`;
    ///   `.noLeader` and `.timeout`. After a `CancellationError`, the change may still take effect.
    public func change(_ changes: [MemberChange]) async throws {
        _ = try await askLeader(.change, MemberChange.encode(changes))
    }

    /// Takes a snapshot now, whatever the size of the log; returns once it is stored.
    public func takeSnapshot() async throws {
        try await withDriver { (driver: Driver, answer: @escaping @Sendable (Result<Void, NodeError>) -> Void) in
            driver.takeSnapshot { error in answer(error.map { .failure($0) } ?? .success(())) }
        }
    }

    /// The status of the node.
    public var status: NodeStatus {
        get async throws { try await withDriver { NodeStatus($0) } }
    }

    private func withDriver<Value: Sendable>(_ body: @escaping @Sendable (Driver) -> Value) async throws -> Value {
        try await withDriver { driver, answer in answer(.success(body(driver))) }
    }

    private func withDriver<Value: Sendable>(
        _ body: @escaping @Sendable (Driver, @escaping @Sendable (Result<Value, NodeError>) -> Void) -> Void
    ) async throws -> Value {
        try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Value, any Error>) in
            inbox.add(
                DriverInbox.Task(
                    run: { body($0) { continuation.resume(with: $0.mapError { $0 }) } },
                    fail: { continuation.resume(throwing: $0) }))
        }
    }
}
