import ApusPrimitives
import ApusRaft

// This extension handles requests that are sent to the leader without going through the Raft log. A request is resent
// only if it certainly had no effect. If the response is lost, the caller gets an error with `mayHaveHappened`.
extension Driver {
    func arrived(_ new: [LeaderRequestWaiter]) {
        let deadline = now + UInt64(settings.timeoutTicks)
        for waiter in new {
            if waiter.isCancelled {
                finish(waiter, .failure(.cancelled))
                continue
            }
            waiter.deadline = deadline
            unsentRequests.append(waiter)
        }
        sendRequests()
    }

    func sendRequests() {
        guard !unsentRequests.isEmpty, let leader = raft.standing.leader else { return }
        let waiting = unsentRequests
        unsentRequests = []
        for (position, waiter) in waiting.enumerated() {
            nextRequestNumber &+= 1
            waiter.number = nextRequestNumber
            waiter.target = leader
            let body = PeerCall.Body.request(waiter.kind, waiter.request)
            let call = PeerCall(from: id, to: leader, number: waiter.number, body: body)
            sentRequests[waiter.number] = waiter
            if leader == id {
                serve(call)
            } else if !transport.send(call) {
                sentRequests[waiter.number] = nil
                waiter.target = nil
                unsentRequests += waiting[position...]
                return
            }
        }
    }

    func received(_ calls: [PeerCall]) {
        for call in calls where call.to == id {
            switch call.body {
            case .request: serve(call)
            case .response(let result): handleResponse(call.number, by: call.from, result)
            }
        }
    }

    // MARK: Serving requests

    private func serve(_ call: PeerCall) {
        guard case .request(let kind, let bytes) = call.body else { return }
        let reply: @Sendable (Result<[UInt8], NodeError>) -> Void = { [inbox] result in
            inbox.add { driver in
                driver.servedCalls -= 1
                driver.respond(call, result)
            }
        }
        guard servedCalls < settings.maximumWaiting else {
            return respond(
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

    private func respond(_ call: PeerCall, _ result: Result<[UInt8], NodeError>) {
        var result = result
        if case .success(let bytes) = result, bytes.count > settings.maximumCommandBytes {
            result = .failure(
                NodeError(
                    .invalidRequest,
                    "the response has \(bytes.count) bytes, the limit is \(settings.maximumCommandBytes)",
                    mayHaveHappened: true))
        }
        if call.from == id { return handleResponse(call.number, by: id, result) }
        // If the response is lost, the caller times out.
        _ = transport.send(PeerCall(from: id, to: call.from, number: call.number, body: .response(result)))
    }

    // MARK: Handling responses

    private func handleResponse(_ number: UInt64, by peer: NodeID, _ result: Result<[UInt8], NodeError>) {
        guard let waiter = sentRequests[number], waiter.target == peer else { return }
        sentRequests[number] = nil
        guard case .failure(let error) = result, error.code == .notLeader, !error.mayHaveHappened else {
            return finish(waiter, result)
        }
        // The peer was not the leader and did nothing. Retry at the next tick, when the new leader may be known.
        waiter.target = nil
        rejectedRequests.append(waiter)
    }

    /// Resends the requests that a peer rejected with `notLeader`. Called at each tick, and when the leader changes.
    func resendRequests() {
        unsentRequests = rejectedRequests + unsentRequests
        rejectedRequests = []
        sendRequests()
    }

    /// Handles a leader change. Unsent requests go to the new leader, and unanswered `.application` requests fail.
    /// Membership changes and leadership transfers keep waiting, because a former leader still reports their result.
    func redirectRequests() {
        endRequests("the leader changed before it responded") {
            $0.target != raft.standing.leader && $0.kind == .application
        }
        resendRequests()
    }

    /// Fails the requests sent to `peer`, since they or their responses may have been lost.
    func callsLost(_ peer: NodeID) {
        endRequests("the connection to the leader was lost before it responded") { $0.target == peer }
    }

    /// Ends the requests that were sent to `peer`, which has been removed from the cluster and will not respond.
    ///
    /// One of them may be the very request that removed `peer`. So a request to remove members succeeds if those
    /// members are now gone. All other requests fail.
    func targetWasRemoved(_ peer: NodeID) {
        for waiter in sentRequests.values.sorted(by: { $0.number < $1.number }) {
            guard waiter.target == peer, waiter.kind == .change, let changes = try? MemberChange.decode(waiter.request),
                changes.allSatisfy({ $0.isRemoval(of: memberTable.removed.contains) })
            else { continue }
            sentRequests[waiter.number] = nil
            finish(waiter, .success([]))
        }
        callsLost(peer)
    }

    private func endRequests(_ reason: String, where isConcerned: (LeaderRequestWaiter) -> Bool) {
        let lost = sentRequests.values.filter { $0.target != id && isConcerned($0) }.sorted { $0.number < $1.number }
        for waiter in lost {
            sentRequests[waiter.number] = nil
            finish(
                waiter, .failure(NodeError(.notLeader, reason, retry: soon, mayHaveHappened: true, leader: leader)))
        }
    }

    func expireRequests() {
        resendRequests()
        let late = sentRequests.values.filter { $0.deadline <= now }.sorted { $0.number < $1.number }
        for waiter in late {
            sentRequests[waiter.number] = nil
            finish(
                waiter,
                .failure(
                    NodeError(
                        .timeout, "the leader did not respond within \(settings.timeoutTicks) ticks", retry: soon,
                        mayHaveHappened: true, leader: leader)))
        }
        guard unsentRequests.contains(where: { $0.deadline <= now }) else { return }
        for waiter in unsentRequests where waiter.deadline <= now {
            let error =
                raft.standing.leader == nil
                ? NodeError(.noLeader, "the cluster had no leader in time", retry: soon)
                : NodeError(.timeout, "there was no connection to the leader", retry: soon, leader: leader)
            finish(waiter, .failure(error))
        }
        unsentRequests.removeAll { $0.isDone }
    }

    func cancel(_ waiter: LeaderRequestWaiter) {
        waiter.isCancelled = true
        guard waiter.deadline > 0 else { return }
        sentRequests[waiter.number] = nil
        finish(waiter, .failure(.cancelled))
        unsentRequests.removeAll { $0.isDone }
        rejectedRequests.removeAll { $0.isDone }
    }

    func endRequests(_ error: NodeError) {
        var unknown = error
        unknown.mayHaveHappened = true
        for waiter in sentRequests.values.sorted(by: { $0.number < $1.number }) { waiter.finish(.failure(unknown)) }
        for waiter in unsentRequests + rejectedRequests { waiter.finish(.failure(error)) }
        (sentRequests, unsentRequests, rejectedRequests) = ([:], [], [])
    }

    private func finish(_ waiter: LeaderRequestWaiter, _ result: Result<[UInt8], NodeError>) {
        if waiter.isDone { return }
        finished += 1
        finishedBytes += waiter.request.count
        waiter.finish(result)
    }

    private var soon: RetryAdvice { .after(.milliseconds(100)) }
}
