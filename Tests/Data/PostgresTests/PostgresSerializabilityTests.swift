import Foundation
import TestSupport
import TestTiers
import Testing

/// Runs the generated transactions of `Tests/Programs/TransactionHistory` in two processes, whose connections are cut.
@Suite(.tags(.system), .serialized) struct PostgresSerializabilityTests {
    private static let mutants = ForeignProgram.tests.appending(path: "Simulation/scripts/mutants-postgres").path

    /// Returns what is wrong with the history, or nil. Even seeds go through PgBouncer.
    ///
    /// A seed fixes the transactions, but not their timing, so a failure may take several runs to recur.
    private func violation(seed: UInt64, waves: Int, program: [String]) async throws -> String? {
        let server = try await Bank.server
        let pooler = seed % 2 == 0 ? try await PgBouncer(before: server) : nil
        defer { pooler?.stop() }
        let proxy = try await FaultyProxy(
            before: pooler?.port ?? server.port, fault: "cuts", at: "INSERT INTO receipts", seed: seed)
        defer { proxy.stop() }
        let runs = ["0", "1"].map { ForeignProgram(program + ["run", proxy.url(), "\(seed)", $0, "\(waves)"]) }
        async let first = runs[0].outcome()
        let outcomes = [try await runs[1].outcome(), try await first]
        var verdict = outcomes.first { $0.status != 0 }
        if verdict == nil {
            let reports = outcomes.map(\.output).joined()
            verdict = try await ForeignProgram(program + ["check", server.url(), "\(seed)"]).outcome(input: reports)
        }
        try await server.sql("DROP SCHEMA IF EXISTS history_\(seed) CASCADE")
        return verdict.flatMap { $0.status == 0 ? nil : "status \($0.status): \($0.output.prefix(2_000))" }
    }

    @Test(arguments: Search.seeds(2, of: 1...40))
    func `the history of two processes is serializable, and has each acknowledged transaction once`(seed: UInt64)
        async throws
    {
        let program = ["timeout", "180", try BuiltProgram.url("transaction-history").path]
        let violation = try await violation(seed: seed, waves: Search.count(15, of: 60), program: program)
        #expect(violation == nil, "APUS_SEED=\(seed)")
    }

    /// A mutation that no longer matches the source proves nothing.
    @Test func `each planted bug still fits the source`() async throws {
        try await ForeignProgram([Self.mutants, "--check"]).run()
    }

    @Test(.tags(.prove), .enabled(if: Search.isWhole, "make prove hunts them"))
    func `each planted bug is found`() async throws {
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        let build = try BuiltProgram.url("transaction-history").deletingLastPathComponent().path
        let names = try await ForeignProgram([Self.mutants, build, directory.path]).run().split(separator: "\n")
        #expect(names.count >= 5)
        func hunt(_ number: Int, seeds: ClosedRange<UInt64>) async throws -> String? {
            let program = ["MUTANT=\(number)", "timeout", "180", directory.file("transaction-history")]
            for seed in seeds {
                if let found = try await violation(seed: seed, waves: 30, program: program) {
                    return "seed \(seed): \(found.prefix(200))"
                }
            }
            return nil
        }
        try #require(try await hunt(0, seeds: 1...2) == nil, "the program fails without a bug")
        for (index, name) in names.enumerated() {
            let found = try await hunt(index + 1, seeds: 1...20)
            print("\(name): \(found ?? "NOT FOUND")")
            #expect(found != nil, "\(name)")
        }
    }
}
