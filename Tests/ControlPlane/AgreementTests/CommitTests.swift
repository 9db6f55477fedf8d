import ApusAgreement
import TestSupport
import Testing

struct CommitTests {
    let twoPhase = SimulatedCluster.twoPhaseCommit(participants: 3)
    let threePhase = SimulatedCluster.threePhaseCommit(participants: 3)

    @Test func `without faults all commit, and one no aborts all`() {
        for cluster in [twoPhase, threePhase] {
            #expect(cluster.run().outcomes == ["commit", "commit", "commit", "commit"])
        }
        let vetoed: [SimulatedCluster] = [
            .twoPhaseCommit(participants: 2, refusing: ["p2"]), .threePhaseCommit(participants: 2, refusing: ["p2"]),
        ]
        for cluster in vetoed { #expect(cluster.run().outcomes == ["abort", "abort", "abort"]) }
    }

    @Test func `a vote and a decision are written in the step that sends them`() {
        var participant = TwoPhaseParticipantNode(coordinator: "c", others: [], canCommit: true)
        let vote = participant.receive(.prepare, from: "c")
        #expect(vote.records == [.prepared] && vote.messages.map(\.message) == [.yes])
        var coordinator = TwoPhaseCoordinatorNode(participants: ["p1"])
        #expect(coordinator.start().records == [.begun])
        #expect(coordinator.receive(.yes, from: "stranger").records.isEmpty)
        let decision = coordinator.receive(.yes, from: "p1")
        #expect(decision.records == [.decided(.commit)] && decision.messages.map(\.message) == [.outcome(.commit)])
    }

    @Test func `three-phase commit proceeds where two-phase commit blocks`() {
        let decided = Faults((.crash("c"), .before("commit")))
        #expect(twoPhase.run(decided).waiting == ["p1", "p2", "p3"])
        #expect(threePhase.run(decided).outcomes == ["commit", "commit", "commit", "commit"])
        let undecided = Faults((.crash("c"), .before("yes", number: 3)))
        #expect(twoPhase.run(undecided).waiting == ["p1", "p2", "p3"])
        #expect(threePhase.run(undecided).outcomes == ["-", "abort", "abort", "abort"])
    }

    @Test func `two-phase commit proceeds when the coordinator returns or a participant knows`() {
        let back = twoPhase.run(Faults((.crash("c"), .before("commit")), (.restart("c"), .tick(500))))
        #expect(back.outcomes == ["commit", "commit", "commit", "commit"])
        #expect(twoPhase.run(Faults((.crash("c"), .after("commit")))).outcomes == back.outcomes)
    }

    @Test func `a partition splits three-phase commit, and only holds up two-phase commit`() {
        let split = threePhase.run(Faults((.partition([["c", "p1"]]), .after("precommit"))))
        #expect(split.outcomes == ["commit", "commit", "abort", "abort"])
        #expect(split.violation == "c decided commit, and p2 decided abort")
        let held = twoPhase.run(Faults((.partition([["c", "p1"]]), .after("commit"))))
        #expect(held.waiting == ["p2", "p3"] && held.violation == nil)
    }

    @Test func `after a failure of all nodes three-phase commit waits for the last of them`() {
        var faults = Faults((.crash("c"), .after("precommit")))
        for peer: Peer in ["p1", "p2", "p3"] {
            faults.script += [(.crash(peer), .tick(5)), (.restart(peer), .tick(9))]
        }
        #expect(threePhase.run(faults).waiting == ["p1", "p2", "p3"])
        faults.script.append((.restart("c"), .tick(500)))
        #expect(threePhase.run(faults).outcomes == ["abort", "abort", "abort", "abort"])
    }

    @Test func `when crashed nodes stay down, the others always decide in three phases and not always in two`() {
        var blocked = 0
        for seed in Search.seeds(100, of: 1...1_000) {
            var faults = Faults.random(seed: seed, partitions: false)
            (faults.maxDowntime, faults.calmTick) = (nil, nil)
            let run = Experiment.threePhase.cluster(seed: seed).run(faults, seed: seed)
            #expect(run.isSettled && run.violation == nil, "seed \(seed)")
            blocked += twoPhase.run(faults, seed: seed, maxTicks: 300).isSettled ? 0 : 1
        }
        #expect(blocked > 0 || Search.seeds(2, of: 1...2).count == 1)
    }

    @Test func `with partitions the search finds the wrong decision of three-phase commit`() {
        // The same faults as in the passing search, plus partitions, so the partitions must be the cause.
        let runs = (1...1_000 as ClosedRange<UInt64>).lazy.map { seed in
            var faults = Faults.random(seed: seed, partitions: false)
            (faults.partitionPercent, faults.maxPartitionTicks) = (5, 400)
            return threePhase.run(faults, seed: seed)
        }
        #expect(Set(runs.first { $0.violation != nil }?.outcomes ?? []) == ["commit", "abort"])
    }
}
