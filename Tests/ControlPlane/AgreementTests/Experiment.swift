import ApusAgreement
import ApusPrimitives

/// The seeded searches, for the tests and for `Tests/Simulation/scripts/mutants-agreement`.
enum Experiment: String, CaseIterable {
    case twoPhase = "2pc"
    /// Without partitions.
    case threePhase = "3pc"
    case paxos
    case multiPaxos = "multi"

    func cluster(seed: UInt64) -> SimulatedCluster {
        let size = [3, 2, 3, 4, 5, 1, 3][Int(seed % 7)]
        let noVoters: [Peer] = seed.isMultiple(of: 5) ? ["p1"] : []
        return switch self {
        case .twoPhase: .twoPhaseCommit(participants: size, refusing: noVoters)
        case .threePhase: .threePhaseCommit(participants: size, refusing: noVoters)
        case .paxos: .paxos(acceptors: size, proposers: 2 + Int(seed % 3), stagger: Int(seed % 4) * 2)
        case .multiPaxos: .multiPaxos(replicas: size, commands: 8, pace: seed.isMultiple(of: 2) ? 1 : 12)
        }
    }

    func run(seed: UInt64) -> SimulatedRun {
        let cluster = cluster(seed: seed)
        var faults = Faults.random(seed: seed, partitions: self != .threePhase)
        if self == .twoPhase || self == .threePhase, seed.isMultiple(of: 2) {
            (faults.crashPercent, faults.perilousKindPercent, faults.calmTick) = (0, 0, 600)
            faults.script = crashes(of: cluster.peers, seed: seed)
        }
        // A slow phase 2 keeps ballots overlapping.
        if self == .paxos, seed % 5 < 2 { faults.extraDelays = ["accept": 5, "accepted": 25] }
        // A scripted crash can come after the last restart. Others may rightly wait for its node, so restart that too.
        var lastRestart = faults.calmTick ?? .max
        while true {
            let run = cluster.run(faults, seed: seed)
            let late = run.trace.first { entry in
                entry.tick >= lastRestart && cluster.peers.contains { entry.event == .incident(.crash($0)) }
            }
            guard let late else { return run }
            lastRestart = late.tick + 50
            faults.script += cluster.peers.map { (.restart($0), .tick(lastRestart)) }
        }
    }

    /// Random crashes end most transactions during the vote. These crashes come later, and also hit the successors.
    private func crashes(of peers: [Peer], seed: UInt64) -> [(incident: Faults.Incident, moment: Faults.Moment)] {
        var random = SeededRandom(seed: seed)
        let kinds =
            self == .twoPhase ? ["yes", "commit", "ack"] : ["yes", "precommit", "precommit", "commit", "commit"]
        return peers.prefix(Int.random(in: 1...3, using: &random)).flatMap { peer in
            let (kind, number) = (kinds.shuffled(using: &random)[0], Int.random(in: 1...2, using: &random))
            let moment: Faults.Moment =
                Bool.random(using: &random) ? .before(kind, number: number) : .after(kind, number: number)
            let end = Int.random(in: 1...(Bool.random(using: &random) ? 100 : 600), using: &random)
            return [(Faults.Incident.crash(peer), moment), (.restart(peer), .tick(end))]
        }
    }

    /// Returns the invariant that the run of `seed` violates, if any.
    func violation(seed: UInt64) -> String? {
        let run = run(seed: seed)
        if let violation = run.violation { return "safety: \(violation)" }
        return run.nodes.first(where: \.isWaiting).map { "liveness: \($0.peer) \($0.situation ?? "")" }
    }
}
