import ApusPrimitives
import ApusRaft

// Requests to the leader that bypass the log. A request is resent only if it certainly had no effect; if the response
// is lost, the caller gets an error with `mayHaveHappened`.
extension Driver {
    func arrived(_ new: [AskWaiter]) {
        let deadline = now + UInt64(settings.timeoutTicks)
        for ask in new {
            if ask.isCancelled {
                finish(ask, .failure(.cancelled))
                continue
            }
            ask.deadline = deadline
            unsentAsks.append(ask)
        }
        sendAsks()
    }

    /// Sends the unsent requests if there is a leader and a connection to it.
    func sendAsks() {
        guard !unsentAsks.isEmpty, let leader = raft.standing.leader else { return }
        let waiting = unsentAsks
        unsentAsks = []
        for (position, ask) in waiting.enumerated() {
            nextAskNumber &+= 1
            ask.number = nextAskNumber
            ask.target = leader
            let body = PeerCall.Body.request(ask.kind, ask.request)
            let call = PeerCall(from: id, to: leader, number: ask.number, body: body)
            sentAsks[ask.number] = ask
            if leader == id {
                serve(call)
            } else if !transport.send(call) {
                sentAsks[ask.number] = nil
                ask.target = nil
                unsentAsks += waiting[position...]
                return
            }
        }
    }

    func received(_ calls: [PeerCall]) {
        for call in calls where call.to == id {
            switch call.body {
            case .request: serve(call)
            case .answer(let result): answered(call.number, by: call.from, result)
            }
        }
    }

    // MARK: Serving requests

    private func serve(_ call: PeerCall) {
        guard case .request(let kind, let bytes) = call.body else { return }
        let reply: @Sendable (Result<[UInt8], NodeError>) -> Void = { [inbox] result in
            inbox.add { driver in
                driver.servedCalls -= 1
                driver.answer(call, result)
            }
        }
        guard servedCalls < settings.maximumWaiting else {
            return answer(
                call,
                .failure(
                    NodeError(
                        .overloaded, "the leader already has \(servedCalls) requests in progress",
                        retry: .after(.milliseconds(50)))))
        }
        servedCalls += 1
        guard raft.standing.role == .leader else {
            return reply(.failure(NodeError(.notLeader, "node \(id) is not the leader", retry: soon, leader: leader)))
        }
        switch kind {
        case .application: machine.answer(bytes, reply)
        case .change:
            do throws(NodeError) {
                change(try MemberChange.decode(bytes)) { reply($0.map { [] }) }
            } catch {
                reply(.failure(error))
            }
        case .transfer:
            var reader = ByteReader(bytes)
            let target = NodeID((try? reader.read(UInt64.self)) ?? 0)
            reply(transferLeadership(to: target).map { .failure($0) } ?? .success([]))
        }
    }

    private func answer(_ call: PeerCall, _ result: Result<[UInt8], NodeError>) {
        var result = result
        if case .success(let bytes) = result, bytes.count > settings.maximumCommandBytes {
            result = .failure(
                NodeError(
                    .invalidRequest,
                    "the response has \(bytes.count) bytes, the limit is \(settings.maximumCommandBytes)",
                    mayHaveHappened: true))
        }
        if call.from == id { return answered(call.number, by: id, result) }
        // If the response is lost, the caller times out.
        _ = transport.send(PeerCall(from: id, to: call.from, number: call.number, body: .answer(result)))
    }

    // MARK: Handling responses

    private func answered(_ number: UInt64, by peer: NodeID, _ result: Result<[UInt8], NodeError>) {
        guard let ask = sentAsks[number], ask.target == peer else { return }
        sentAsks[number] = nil
        guard case .failure(let error) = result, error.code == .notLeader, !error.mayHaveHappened else {
            return finish(ask, result)
        }
        // The request had no effect, so retry it, but only at the next tick: the new leader may not be known yet.
        ask.target = nil
        refusedAsks.append(ask)
    }

    /// Resends rejected requests. Called at each tick, and when the leader changes.
    func repeatAsks() {
        unsentAsks = refusedAsks + unsentAsks
        refusedAsks = []
        sendAsks()
    }

    /// Fails application requests to the previous leader. Membership changes still complete where they began.
    func leaderChangedForAsks() {
        endAsks("the leader changed before it responded") {
            $0.target != raft.standing.leader && $0.kind == .application
        }
        repeatAsks()
    }

    /// Fails the requests sent to `peer`, since they or their responses may have been lost.
    func callsLost(_ peer: NodeID) {
        endAsks("the connection to the leader was lost before it responded") { $0.target == peer }
    }

    /// Completes the requests sent to a removed peer, which can no longer respond. Those that only asked for removals
    /// that are now applied succeed, and the rest fail.
    func askedIsRemoved(_ peer: NodeID) {
        for ask in sentAsks.values.sorted(by: { $0.number < $1.number }) {
            guard ask.target == peer, ask.kind == .change, let changes = try? MemberChange.decode(ask.request),
                changes.allSatisfy({ $0.isRemoval(of: book.removed.contains) })
            else { continue }
            sentAsks[ask.number] = nil
            finish(ask, .success([]))
        }
        callsLost(peer)
    }

    private func endAsks(_ reason: String, where isConcerned: (AskWaiter) -> Bool) {
        let lost = sentAsks.values.filter { $0.target != id && isConcerned($0) }.sorted { $0.number < $1.number }
        for ask in lost {
            sentAsks[ask.number] = nil
            finish(
                ask, .failure(NodeError(.notLeader, reason, retry: soon, mayHaveHappened: true, leader: leader)))
        }
    }

    func expireAsks() {
        repeatAsks()
        let late = sentAsks.values.filter { $0.deadline <= now }.sorted { $0.number < $1.number }
        for ask in late {
            sentAsks[ask.number] = nil
            finish(
                ask,
                .failure(
                    NodeError(
                        .timeout, "the leader did not respond within \(settings.timeoutTicks) ticks", retry: soon,
                        mayHaveHappened: true, leader: leader)))
        }
        guard unsentAsks.contains(where: { $0.deadline <= now }) else { return }
        for ask in unsentAsks where ask.deadline <= now {
            let error =
                raft.standing.leader == nil
                ? NodeError(.noLeader, "the cluster had no leader in time", retry: soon)
                : NodeError(.timeout, "there was no connection to the leader", retry: soon, leader: leader)
            finish(ask, .failure(error))
        }
        unsentAsks.removeAll { $0.isDone }
    }

    func cancel(_ ask: AskWaiter) {
        ask.isCancelled = true
        guard ask.deadline > 0 else { return }
        sentAsks[ask.number] = nil
        finish(ask, .failure(.cancelled))
        unsentAsks.removeAll { $0.isDone }
        refusedAsks.removeAll { $0.isDone }
    }

    func endAsks(_ error: NodeError) {
        var unknown = error
        unknown.mayHaveHappened = true
        for ask in sentAsks.values.sorted(by: { $0.number < $1.number }) { ask.finish(.failure(unknown)) }
        for ask in unsentAsks + refusedAsks { ask.finish(.failure(error)) }
        (sentAsks, unsentAsks, refusedAsks) = ([:], [], [])
    }

    private func finish(_ ask: AskWaiter, _ result: Result<[UInt8], NodeError>) {
        if ask.isDone { return }
        finished += 1
        finishedBytes += ask.request.count
        ask.finish(result)
    }

    private var soon: RetryAdvice { .after(.milliseconds(100)) }
}
