import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct ParserGrowthTests {
    /// Ten times the input costs a linear parser ten times the instructions, and a quadratic one a hundred times.
    private static let maxGrowth = 16
    private static let planted = "planted quadratic"
    /// Callgrind writes a file before and after each of the three runs of a case.
    private static let filesPerCase = 6

    @Test func `ten times the input costs every parser about ten times the instructions`() async throws {
        let directory = try TemporaryDirectory()
        // Valgrind 3.19 gives up on the DWARF 5 that Clang writes for the C of dependencies.
        let program = directory.file("parser-work")
        _ = try await ForeignProgram([
            "strip", "--strip-debug", "-o", program, try BuiltProgram.url("parser-work").path,
        ])
        .run()
        let output = try await ForeignProgram([
            "SWIFT_DETERMINISTIC_HASHING=1", "valgrind", "--quiet", "--tool=callgrind", "--dump-line=no",
            "--dump-before=parser_work_mark", "--callgrind-out-file=\(directory.file("count"))",
            "--log-file=\(directory.file("log"))", program,
            "\(Search.count(1, of: 8))", "\(Search.count(10, of: 1))",
        ]).run()
        func instructions(_ number: Int) throws -> Int {
            let text = try String(contentsOfFile: directory.file("count.\(number)"), encoding: .utf8)
            let total = text.utf8.reversed().dropFirst().prefix { $0 != UInt8(ascii: " ") }.reversed()
            return try #require(Int(String(decoding: total, as: UTF8.self)))
        }
        let names = output.split(separator: "\n")
        #expect(names.contains { $0 == Self.planted })
        for (index, name) in names.enumerated() {
            let small = try instructions(index * Self.filesPerCase + 4)
            let large = try instructions(index * Self.filesPerCase + 6)
            #expect((large > Self.maxGrowth * small) == (name == Self.planted), "\(name): \(small), then \(large)")
        }
    }
}
