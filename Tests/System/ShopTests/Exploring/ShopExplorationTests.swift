import ApusTesting
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.prove, .alone)) struct ShopExplorationTests {
    @Test func `the shop passes its audit and keeps its promises under faults`() async throws {
        var options: ExplorationOptions = ExplorationOptions(combinations: 8)
        options.seed = Search.seed(1)
        if Search.isWhole {
            let minutes: String = ProcessInfo.processInfo.environment["APUS_EXPLORE_MINUTES"] ?? "45"
            options.duration = .seconds(60 * (try #require(UInt16(minutes).map(Int.init), "not a number of minutes")))
        } else {
            options.faults = [.lostResponse]
        }
        let report: ExplorationReport = try await SimulatedSale.explore(options)
        print(
            "Explored the shop: it passes \(report.singleFaults) single faults at \(report.points) points, "
                + "\(report.followUps) follow-ups, and \(report.combinations) combinations from the seed \(options.seed)."
        )
    }

    @Test(arguments: Search.isWhole ? PlantedMistake.allCases : [.cartKeyIsLost])
    func `a planted mistake is found, shrunk and replayed`(mistake: PlantedMistake) async throws {
        let found: ExplorationFailure = try await failure(of: mistake, ExplorationOptions())
        print("Explored \(mistake): the faults \(found.faults) lead to \"\(found.reason)\".")
        #expect(found.reason.contains(mistake.symptom), "\(found)")
        #expect(found.faults.count <= 3, "\(found)")
        #expect(try await failure(of: mistake, ExplorationOptions(replay: found.seed)) == found)
    }

    private func failure(of mistake: PlantedMistake, _ options: ExplorationOptions) async throws -> ExplorationFailure {
        try await #require(throws: ExplorationFailure.self) {
            try await SimulatedSale.explore(options, planting: mistake)
        }
    }
}
