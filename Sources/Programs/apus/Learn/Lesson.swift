import ApusAgreement

/// A cluster that `apus learn` runs, and the explanation of its outcome.
struct Lesson {
    enum Subject {
        case twoPhase, threePhase, paxos, multiPaxos, raft
    }

    static let twoPhaseKinds = ["prepare", "yes", "no", "commit", "abort", "ack", "query", "state"]
    static let threePhaseKinds = ["prepare", "yes", "no", "precommit", "ack", "commit", "abort", "query", "state"]
    static let paxosKinds = ["prepare", "promise", "accept", "accepted", "reject"]
    static let logKinds = ["chosen", "heartbeat", "fetch"]
    /// A run counts as stuck if it has not ended this many ticks after its last timed fault.
    private static let stuckAfterTicks = 2_000

    let subject: Subject
    let cluster: SimulatedCluster
    let kinds: [String]
    var isDuel: Bool = false

    /// Returns the run to draw, and paragraphs that explain its outcome.
    func run(_ faults: Faults, seed: UInt64, ticks: Int?) -> (SimulatedRun, [String]) {
        var faults = faults
        if isDuel { faults.extraDelays["accept"] = 2 }
        var lastFault = max(faults.calmTick ?? 0, ticks ?? 0)
        for case (_, .tick(let tick)) in faults.script { lastFault = max(lastFault, tick) }
        let whole = cluster.run(faults, seed: seed, maxTicks: lastFault + Self.stuckAfterTicks)
        let end = ticks ?? (whole.isSettled ? whole.lastTick : max(lastFault, whole.lastChange) + tail)
        let run = end >= whole.lastTick ? whole : cluster.run(faults, seed: seed, maxTicks: end)
        if let violation = run.violation { return (run, ["Wrong decision: \(violation).", mistake(in: run)]) }
        if run.isSettled { return (run, agreement(in: run)) }
        if whole.isSettled || whole.lastChange > run.lastTick {
            return (run, ["Not over yet: without --ticks, the run goes on."])
        }
        let waiting = run.nodes.filter(\.isWaiting).map(\.peer)
        let headline = "Stands still: \(waiting.listed) would still be waiting at tick \(whole.lastTick)."
        return (run, [headline, standstill(of: waiting, in: run, faults)])
    }

    /// The number of ticks of a stuck run that are drawn, which is enough to show its pattern.
    private var tail: Int {
        switch subject {
        case .paxos where isDuel: 20
        case .multiPaxos where isDuel: 6
        default: 2 * Timing.timeout + 5
        }
    }

    private func agreement(in run: SimulatedRun) -> [String] {
        let values = run.nodes.map(\.decisions).max { $0.count < $1.count }?.map(\.value) ?? []
        guard let first = run.firstDecision else { return ["Nothing was decided: all that could decide are down."] }
        let why = "\(first.peer) knew first, because \(first.decision.reason)."
        let log = "Agreed: the log is \(values.joined(separator: ", "))."
        switch subject {
        case .threePhase where run.hasTakeOver:
            return [
                "Agreed: \(values[0]). \(why)",
                """
                A participant took over. The participants can end a transaction without the coordinator, because nobody \
                commits while a live one is uncertain, and nobody is precommitted unless all voted yes.
                """,
            ]
        case .twoPhase, .threePhase:
            return ["Agreed: \(values[0]). \(why)"]
        case .paxos:
            return [
                "Agreed: \(values[0]). \(why)",
                "Any later ballot needs a majority too, so it meets an acceptor that has this value, and takes it over.",
            ]
        case .multiPaxos:
            return [
                log,
                """
                A majority accepted each slot. A leader prepares once for all slots, and first proposes again whatever its \
                majority has accepted before.
                """,
            ]
        case .raft:
            return [
                log,
                """
                A majority stored each entry, and a node votes only for a log that is as new as its own, so every later leader \
                has them. Each leader begins with a no-op, to find out what is committed.
                """,
            ]
        }
    }

    private func mistake(in run: SimulatedRun) -> String {
        guard subject == .threePhase else {
            return "This protocol should never do that: please report the command as a bug."
        }
        let cause =
            run.hasMessage(.cutOff)
            ? "Here the network was split"
            : run.hasMessage(.lost) ? "Here messages were lost" : "Here messages were late"
        return """
            Three-phase commit takes a silent node for dead. \(cause), so nodes that were alive decided without each other: \
            those that knew of a precommit committed, and those that did not aborted. Two-phase commit would have waited, and \
            Paxos and Raft let only a majority decide.
            """
    }

    private func standstill(of waiting: [Peer], in run: SimulatedRun, _ faults: Faults) -> String {
        if faults.lossPercent == 100 { return "No message arrives." }
        let voters = cluster.peers.filter { subject != .paxos || $0.description.hasPrefix("a") }
        let most = waiting.map { peer in voters.count { run.connects(peer, $0) } }.max() ?? 0
        let isMissingSomebody = waiting.allSatisfy { peer in !cluster.peers.allSatisfy { run.connects(peer, $0) } }
        switch subject {
        case .twoPhase where !waiting.contains { run.connects($0, "c") }:
            return """
                Two-phase commit blocks. A participant that voted yes may not abort, because the coordinator may have decided to \
                commit, and may not commit, because it may have decided to abort. It keeps its locks until it reaches a node \
                that knows.
                """
        case .threePhase where isMissingSomebody:
            return """
                A node that was down cannot tell what was decided meanwhile. It has to hear from a node that knows, or from all \
                of them that they were down too.
                """
        case .paxos where most * 2 <= voters.count, .multiPaxos where most * 2 <= voters.count,
            .raft where most * 2 <= voters.count:
            return """
                A majority is unavailable: a decision needs \(voters.count / 2 + 1) of \(voters.listed), and those that wait reach \
                \(most) at most. A minority must not decide, because the others may be deciding something else.
                """
        case .raft where isDuel:
            return """
                All nodes time out at the same tick and vote for themselves, so nobody gets a majority, term after term. That \
                is why Raft draws its timeouts at random.
                """
        case .paxos where isDuel, .multiPaxos where isDuel:
            return """
                The proposers duel: each one's prepare makes the acceptors reject the other's accept, and the loser retries \
                with a higher ballot immediately. Nothing wrong is decided, but nothing is decided. A random backoff after a defeat \
                ends it.
                """
        default:
            return "Too few messages arrive in time for a round to finish."
        }
    }
}

extension SimulatedRun {
    fileprivate var lastChange: Int {
        trace.last {
            switch $0.event {
            case .incident, .decided, .calm: true
            case .message, .wrote, .noted: false
            }
        }?.tick ?? 0
    }

    fileprivate var firstDecision: (peer: Peer, decision: Decision)? {
        for case .decided(let peer, let decision) in trace.lazy.map(\.event) { return (peer, decision) }
        return nil
    }

    /// Whether a participant has taken over. In three-phase commit, only such a participant has notes.
    fileprivate var hasTakeOver: Bool {
        trace.contains { if case .noted = $0.event { true } else { false } }
    }

    fileprivate func hasMessage(_ fate: Fate) -> Bool {
        trace.contains { if case .message(_, _, _, _, _, fate) = $0.event { true } else { false } }
    }

    /// Whether, at the end, `other` is up and on the side of `peer`.
    fileprivate func connects(_ peer: Peer, _ other: Peer) -> Bool {
        guard nodes.contains(where: { $0.peer == other && $0.situation != nil }) else { return false }
        for entry in trace.reversed() {
            if entry.event == .incident(.heal) { break }
            if case .incident(.partition(let groups)) = entry.event {
                return groups.contains { $0.contains(peer) && $0.contains(other) }
            }
        }
        return true
    }
}
