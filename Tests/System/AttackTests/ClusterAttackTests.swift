import Foundation
import TestSupport
import TestTiers
import Testing

/// Injects faults into three members of the control plane that run as real processes.
@Suite(.tags(.prove, .heavy)) struct ClusterAttackTests {
    /// `APUS_ATTACK_SECONDS` and `APUS_SEED` (or `APUS_ATTACK_SEED`) choose another attack.
    @Test(.timeLimit(.minutes(15)))
    func `a cluster under attack stays strictly serializable, and loses nothing`() throws {
        let environment = ProcessInfo.processInfo.environment
        let folder = try TemporaryDirectory()
        let process = Process()
        process.executableURL = try BuiltProgram.url("attack")
        let seconds = environment["APUS_ATTACK_SECONDS"] ?? "\(Search.count(30, of: 300))"
        // The first 30 seconds of this seed have eight of the ten faults, most of them at the leader.
        let seed = Search.seed(5441)
        process.arguments = [
            "--program", "\(try BuiltProgram.url("apus").path) server", "--folder", folder.file("members"),
            "--seconds", seconds, "--seed", environment["APUS_ATTACK_SEED"] ?? "\(seed)",
        ]
        let output = Pipe()
        process.standardOutput = output
        process.standardError = output
        try process.start()
        let report = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        process.waitUntilExit()
        #expect(process.terminationStatus == 0, "\(report)")
        #expect(!report.contains("no clock is moved"))
        print(report)
    }
}
