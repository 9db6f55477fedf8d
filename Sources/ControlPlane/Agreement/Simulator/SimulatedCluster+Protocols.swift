extension SimulatedCluster {
    /// Creates a cluster of the coordinator `c` and the participants `p1`, `p2`, …, at least one.
    ///
    /// - Parameter refusing: The participants that vote no.
    public static func twoPhaseCommit(participants count: Int, refusing: [Peer] = []) -> SimulatedCluster {
        commit(participants: count) { id, participants, records in
            if id == "c" { return TwoPhaseCoordinatorNode(participants: participants, records: records) }
            return TwoPhaseParticipantNode(
                coordinator: "c", others: participants.filter { $0 != id }, canCommit: !refusing.contains(id),
                records: records)
        }
    }

    /// Like `twoPhaseCommit`, for three-phase commit.
    public static func threePhaseCommit(participants count: Int, refusing: [Peer] = []) -> SimulatedCluster {
        commit(participants: count) { id, participants, records in
            ThreePhaseNode(
                id: id, coordinator: "c", participants: participants, canCommit: !refusing.contains(id),
                records: records)
        }
    }

    /// The proposers `p1`, `p2`, … with the values `v1`, `v2`, …, and the acceptors `a1`, `a2`, …; at least one of each.
    ///
    /// - Parameter stagger: ticks between the first ballots of two proposers.
    public static func paxos(acceptors: Int, proposers: Int, rivalry: Rivalry = .backsOff, stagger: Int = 3)
        -> SimulatedCluster
    {
        let (proposers, acceptors) = (Peer.numbered("p", max(proposers, 1)), Peer.numbered("a", max(acceptors, 1)))
        let values = proposers.indices.map { "v\($0 + 1)" }
        return SimulatedCluster(peers: proposers + acceptors) {
            (id, records, random) -> any AgreementNode<PaxosMessage, PaxosRecord> in
            guard let position = proposers.firstIndex(of: id) else { return PaxosAcceptor(records: records) }
            return PaxosProposer(
                id: id, value: values[position], acceptors: acceptors, rivalry: rivalry,
                pause: records.isEmpty ? position * stagger : 0, records: records, random: random)
        } isDone: { id, decided in
            !decided.isEmpty || acceptors.contains(id)
        } objection: { id, decision, disks in
            // A proposer can learn the decision only through its own last ballot.
            let ballot = Ballot(round: disks[id, default: []].lastRound, proposer: id)
            let acceptance = PaxosRecord.accepted(Proposal(ballot: ballot, value: decision.value))
            let hasMajority = acceptors.count { disks[$0, default: []].contains(acceptance) } * 2 > acceptors.count
            return objection(to: decision, proposed: values, acceptors: acceptors, disks: disks)
                ?? (hasMajority ? nil : "no majority has accepted its ballot \(ballot)")
        }
    }

    /// The replicas `n1`, `n2`, …, at least one, and a client that gives each of them the commands `v1`, `v2`, ….
    ///
    /// - Parameter pace: ticks between two commands; at least 1.
    public static func multiPaxos(replicas: Int, commands: Int, rivalry: Rivalry = .backsOff, pace: Int = 4)
        -> SimulatedCluster
    {
        let replicas = Peer.numbered("n", max(replicas, 1))
        let commands = (0..<max(commands, 0)).map { "v\($0 + 1)" }
        return SimulatedCluster(peers: replicas) {
            (id, records, random) -> any AgreementNode<PaxosMessage, PaxosRecord> in
            let position = replicas.firstIndex(of: id) ?? 0
            let delay = (records.isEmpty ? position : position + 1) * Timing.timeout
            // Each replica gets another order, so that two leaders propose different values for one slot.
            return ReplicaWithClient(
                replica: PaxosReplica(
                    id: id, replicas: replicas, rivalry: rivalry, pause: delay, records: records, random: random),
                commands: commands.dropFirst(position) + commands.prefix(position), pace: max(pace, 1))
        } isDone: { _, decided in
            commands.allSatisfy(decided.contains)
        } objection: { _, decision, disks in
            objection(to: decision, proposed: commands + [PaxosReplica.noOp], acceptors: replicas, disks: disks)
        }
    }

    private static func commit(
        participants count: Int,
        node: @escaping @Sendable (Peer, [Peer], [CommitRecord]) -> any AgreementNode<CommitMessage, CommitRecord>
    ) -> SimulatedCluster {
        let participants = Peer.numbered("p", max(count, 1))
        return SimulatedCluster(peers: ["c"] + participants) { id, records, _ in
            node(id, participants, records)
        } isDone: { _, decided in
            !decided.isEmpty
        } objection: { _, decision, disks in
            guard decision.value == CommitOutcome.commit.rawValue else { return nil }
            return participants.first { !disks[$0, default: []].contains(.prepared) }.map { "\($0) is not prepared" }
        }
    }

    /// Checks the acceptors' disks, so it also finds a second chosen value that no node has learned.
    private static func objection(
        to decision: Decision, proposed: [String], acceptors: [Peer], disks: [Peer: [PaxosRecord]]
    ) -> String? {
        guard proposed.contains(decision.value) else { return "nobody proposed it" }
        var voters: [Proposal: Set<Peer>] = [:]
        for acceptor in acceptors {
            for case .accepted(let proposal) in disks[acceptor, default: []] where proposal.slot == decision.slot {
                voters[proposal, default: []].insert(acceptor)
            }
        }
        if Set(voters.keys.map(\.ballot)).count < voters.count { return "one ballot has had two values" }
        let chosen = Set(voters.filter { $0.value.count * 2 > acceptors.count }.keys.map(\.value)).sorted()
        if chosen == [decision.value] { return nil }
        return "majorities have accepted \(chosen.isEmpty ? "nothing" : chosen.joined(separator: " and "))"
    }
}

private struct ReplicaWithClient: AgreementNode {
    var replica: PaxosReplica
    var commands: ArraySlice<String>
    let pace: Int
    var age = 0

    var situation: String { replica.situation }

    mutating func start() -> PaxosEffects { replica.start() }

    mutating func receive(_ message: PaxosMessage, from sender: Peer) -> PaxosEffects {
        replica.receive(message, from: sender)
    }

    mutating func tick() -> PaxosEffects {
        if age.isMultiple(of: pace), let next = commands.first, replica.submit(next) { commands.removeFirst() }
        age += 1
        return replica.tick()
    }
}
