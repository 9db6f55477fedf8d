import Foundation
import TestSupport
import TestTiers
import Testing

/// Runs the real programs at three sites. `Tests/System/SiteLab/lab.py --help` says how to run one fault and keep its
/// logs.
@Suite(.tags(.prove, .alone)) struct SiteLabTests {
    /// The faults of a short run, which hit a node, the network and a whole site.
    private static let slice = ["--faults", "node", "cut", "backup", "--seconds", "1"]

    @Test(arguments: Search.seeds(1, of: 1...3))
    func `three sites take orders through faults, and reconciliation passes`(seed: UInt64) async throws {
        try await lab(["--seeds", "\(seed)"] + (Search.isWhole ? [] : Self.slice))
    }

    @Test(arguments: ["rolling", "restart"].prefix(Search.count(1, of: 2)))
    func `a running shop goes from one site to three as its page says`(variant: String) async throws {
        try await lab(["--walk", variant])
    }

    private func lab(_ arguments: [String]) async throws {
        let programs = try BuiltProgram.url("shop").deletingLastPathComponent().path
        let lab = ForeignProgram.tests.appending(path: "System/SiteLab/lab.py").path
        print(try await ForeignProgram([lab, "--bin", programs] + arguments).run())
    }
}
