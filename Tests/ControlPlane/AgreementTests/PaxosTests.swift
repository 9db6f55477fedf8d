import ApusAgreement
import ApusPrimitives
import Testing

struct PaxosTests {
    let low = Ballot(round: 1, proposer: "p1")
    let high = Ballot(round: 1, proposer: "p2")

    @Test func `an acceptor writes before it responds, and keeps its promise after a restart`() {
        var acceptor = PaxosAcceptor()
        let proposal = Proposal(ballot: low, value: "x")
        let accepted = acceptor.receive(.accept(proposal), from: "p1")
        let promised = acceptor.receive(.prepare(high, firstSlot: 0), from: "p2")
        #expect(accepted.records == [.accepted(proposal)] && promised.records == [.promised(high)])
        acceptor = PaxosAcceptor(records: accepted.records + promised.records)
        #expect(
            acceptor.receive(.accept(proposal), from: "p1").messages.map(\.message) == [.reject(low, promised: high)])
        let again = acceptor.receive(.prepare(high, firstSlot: 0), from: "p2")
        #expect(again.records.isEmpty && again.messages.map(\.message) == [.promise(high, accepted: [proposal])])
    }

    @Test func `a value that a majority accepted is chosen, though its proposer died without knowing`() {
        let cluster = SimulatedCluster.paxos(acceptors: 3, proposers: 2, stagger: 6)
        #expect(cluster.run(Faults((.crash("p1"), .after("accept", number: 2)))).outcomes.prefix(2) == ["-", "v1"])
        #expect(cluster.run(Faults((.crash("p1"), .before("accept")))).outcomes.prefix(2) == ["-", "v2"])
    }

    @Test func `duelling proposers livelock, and a backoff ends that on the same network`() {
        var faults = Faults()
        faults.extraDelays = ["accept": 2]
        for rivalry in [Rivalry.duels, .backsOff] {
            let clusters: [SimulatedCluster] = [
                .paxos(acceptors: 3, proposers: 2, rivalry: rivalry),
                .multiPaxos(replicas: 3, commands: 2, rivalry: rivalry),
            ]
            for run in clusters.map({ $0.run(faults, maxTicks: 600) }) {
                #expect(run.violation == nil)
                #expect(
                    rivalry == .duels ? Set(run.outcomes) == ["-"] && run.count(of: "prepare") > 300 : run.isSettled)
            }
        }
    }

    @Test func `without a majority nothing is decided until it is back`() {
        let cases: [(SimulatedCluster, Peer, Peer)] = [
            (.paxos(acceptors: 3, proposers: 2), "a2", "a3"), (.multiPaxos(replicas: 3, commands: 2), "n2", "n3"),
        ]
        for (cluster, one, other) in cases {
            var faults = Faults((.crash(one), .tick(0)), (.crash(other), .tick(0)))
            let away = cluster.run(faults)
            #expect(Set(away.outcomes) == ["-"] && !away.isSettled)
            faults.script.append((.restart(one), .tick(300)))
            let back = cluster.run(faults)
            #expect(back.isSettled && back.violation == nil && back.lastTick > 300)
        }
    }

    @Test func `a leader prepares once for all commands`() {
        let run = SimulatedCluster.multiPaxos(replicas: 3, commands: 4).run()
        #expect(Set(run.outcomes) == ["v1 v2 v3 v4"])
        #expect(run.count(of: "prepare") == 2 && run.count(of: "accept") == 8)
    }

    @Test func `a new leader keeps what may be chosen and fills the gap before it`() {
        var faults = Faults((.crash("n1"), .after("accept", number: 4)))
        faults.losses = [("accept", "n2"), ("accept", "n3")]
        let run = SimulatedCluster.multiPaxos(replicas: 3, commands: 2, pace: 1).run(faults)
        #expect(run.outcomes == ["-", "no-op v2 v1", "no-op v2 v1"])
    }

    @Test func `pending commands, open slots and a fetch are bounded`() {
        var replica = PaxosReplica(id: "n1", replicas: ["n1", "n2"], pause: 0, random: SeededRandom(seed: 1))
        let taken = (0...PaxosReplica.maxPending).count { replica.submit("c\($0)") }
        #expect(taken == PaxosReplica.maxPending)
        _ = replica.start()
        _ = replica.receive(.promise(Ballot(round: 1, proposer: "n1"), accepted: []), from: "n2")
        #expect(replica.tick().messages.count { $0.message.kind == "accept" } == PaxosReplica.maxOpenSlots)
        for slot in 1...50 { _ = replica.receive(.chosen(slot: slot, value: "x\(slot)"), from: "n2") }
        #expect(replica.receive(.fetch(firstSlot: 1), from: "n2").messages.count == PaxosReplica.maxFetchedSlots)
    }
}
