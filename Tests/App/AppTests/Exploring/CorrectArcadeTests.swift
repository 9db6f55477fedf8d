import ApusTesting
import TestSupport
import TestTiers
import Testing

@Suite(.serialized, .tags(.prove), .enabled(if: ExplorationOptions.isSupported)) struct CorrectArcadeTests {
    @Test(arguments: Arcade.Section.allCases)
    func `the four sections pass 10,000 seeded runs together`(_ section: Arcade.Section) async throws {
        var options = ExplorationOptions(combinations: Search.count(32, of: 2_500))
        options.seed = Search.seed(1)
        let report = try await Arcade.explore(section, with: nil, options)
        #expect(report.combinations == options.combinations && report.followUps > 0)
        #expect(report.neverRan.isEmpty, "\(report)")
    }
}
