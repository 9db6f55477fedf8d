import Foundation
import TestSupport
import TestTiers
import Testing

/// Proves that the simulator finds bugs. `Tests/Simulation/scripts/mutants` injects those in
/// `Tests/ControlPlane/RaftSimulationTests/Mutations`, and searches for each.
@Suite(.timeLimit(.minutes(10))) struct MutationTests {
    /// A mutation that no longer matches the source proves nothing.
    @Test func everySnippetIsInTheCoreOnce() async throws {
        let result = try await Program.run(Program.script("mutants"), ["--check"], within: .seconds(60))
        #expect(result.status == 0, "\(result.output)")
    }

    /// It builds a program and fills the cores, so it has a process of its own.
    @Test(.tags(.prove, .heavy), .enabled(if: Search.isWhole, "make prove hunts them")) func everyPlantedBugIsFound()
        async throws
    {
        let result = try await Program.run(Program.script("mutants"), [], within: .seconds(540))
        #expect(result.status == 0, "\(result.output)")
        let found = result.output.split(separator: "\n").filter { $0.contains(": seed ") && !$0.contains("NOT FOUND") }
        #expect(found.count >= 15)
    }
}
