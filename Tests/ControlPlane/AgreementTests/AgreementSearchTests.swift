import ApusAgreement
import Foundation
import TestSupport
import TestTiers
import Testing

struct AgreementSearchTests {
    @Test(arguments: Experiment.allCases)
    func `decisions never differ under faults, and all nodes decide after them`(experiment: Experiment) {
        for seed in Search.seeds(experiment == .multiPaxos ? 2 : 12, of: 1...1_000) {
            #expect(experiment.violation(seed: seed) == nil, "seed \(seed)")
        }
    }

    @Test(arguments: [13_074, 18_142, 27_424, 224_401_644] as [UInt64])
    func `three-phase commit ends after a crash that follows the calm point`(seed: UInt64) {
        let afterCalm = Experiment.threePhase.run(seed: seed).trace.drop { $0.event != .calm }
        #expect(afterCalm.contains { if case .incident(.crash) = $0.event { true } else { false } })
        #expect(Experiment.threePhase.violation(seed: seed) == nil)
    }

    @Test(arguments: Experiment.allCases) func `a seed always gives the same run`(experiment: Experiment) {
        let isSame = experiment.run(seed: 3) == experiment.run(seed: 3)
        let isOther = experiment.run(seed: 3) != experiment.run(seed: 38)
        #expect(isSame && isOther)
    }

    @Test func `the search has every fault, and both outcomes`() {
        var seen: Set<String> = []
        for entry in (1...60).flatMap({ Experiment.twoPhase.run(seed: $0).trace }) {
            switch entry.event {
            case .message(_, _, _, _, true, _): seen.insert("duplicate")
            case .message(_, _, _, _, _, .arrived(let tick)) where tick > entry.tick + Timing.timeout:
                seen.insert("late")
            case .message(_, _, _, _, _, .arrived), .message(_, _, _, _, _, .underWay): break
            case .message(_, _, _, _, _, let fate): seen.insert("\(fate)")
            case .incident(.restart): seen.insert("restart")
            case .decided(_, let decision): seen.insert(decision.value)
            default: break
            }
        }
        #expect(seen == ["duplicate", "late", "lost", "cutOff", "receiverDown", "restart", "commit", "abort"])
    }

    /// The script also fails if any mutation, selected or not, no longer matches the source.
    @Test(.tags(.prove), .timeLimit(.minutes(15))) func `each planted bug is found`() async throws {
        let slice = ["2pc-decision-not-on-disk", "paxos-lowest-value"]
        let script = ForeignProgram.tests.appending(path: "Simulation/scripts/mutants-agreement").standardized.path
        let output = try await ForeignProgram([script] + (Search.isWhole ? [] : slice)).run()
        let planted = try FileManager.default.contentsOfDirectory(
            atPath: ForeignProgram.tests.appending(path: "ControlPlane/AgreementTests/Mutations").path)
        #expect(
            output.split(separator: "\n").count { $0.contains(": seed ") } == (Search.isWhole ? planted : slice).count)
    }
}
