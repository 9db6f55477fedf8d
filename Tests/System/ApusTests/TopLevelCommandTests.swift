import Foundation
import TestSupport
import Testing

@Suite struct TopLevelCommandTests {
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory() }

    private func apus(_ line: String) async throws -> (status: Int32, output: String) {
        let words = line.components(separatedBy: " ")
        return try await ForeignProgram([BuiltProgram.url("apus").path] + words, in: directory.url).outcome()
    }

    @Test func `the help says what Apus is, and puts every command in a group`() async throws {
        let help = try await apus("--help").output
        #expect(help.contains("Apus is a platform"))
        #expect(help.contains("\nCONTROL PLANE SUBCOMMANDS:\n  server "))
        #expect(!help.contains("\nSUBCOMMANDS:"))
    }

    @Test(arguments: ["config", "topic", "ctl config", "ctl topic"])
    func `help and errors show the form that was typed`(command: String) async throws {
        let help = try await apus("\(command) list --help")
        #expect(help.status == 0 && help.output.contains("USAGE: apus \(command) list"))
        let mistake = try await apus("\(command) list --nonsense")
        #expect(mistake.status == 1 && mistake.output.contains("Run 'apus \(command) list --help'"))
    }

    @Test func `a short form takes global flags before and after its subcommand`() async throws {
        let log = directory.file("log")
        #expect(try await apus("topic declare orders --broker \(log)").status == 0)
        let short = try await apus("topic --broker \(log) -w json list")
        let long = try await apus("ctl --broker \(log) -w json topic list")
        #expect(short.status == 0 && short.output.contains("orders"))
        #expect(short.output == long.output)
    }
}
