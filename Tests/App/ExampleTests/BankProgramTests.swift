import Foundation
import TestSupport
import TestTiers
import Testing

/// The built example, with real servers.
struct BankProgramTests {
    private let directory: TemporaryDirectory
    private let port: Int

    init() async throws {
        directory = try TemporaryDirectory()
        port = try await freePorts(1)[0]
    }

    @Test(.tags(.system)) func `transfers commit in PostgreSQL, which may be down at the start`() async throws {
        let server = try await PostgresServer(["max_prepared_transactions = 10"])
        let (checking, savings) = (try await server.newDatabase(), try await server.newDatabase())
        try await server.stop()
        let bank = try BackgroundProgram(
            command(["run"], with: ["CHECKING_DATABASE_URL=\(checking)", "SAVINGS_DATABASE_URL=\(savings)"]))
        try await bank.wait(for: "is ready at")
        let token: String = try await ForeignProgram(command(["token", "ada"])).run().filter { !$0.isNewline }
        #expect(try await put("/transfers/1", cents: 2_500, token) == 503)

        try await server.start()
        try await eventually { try await put("/transfers/1", cents: 2_500, token) == 204 }
        #expect(try await put("/transfers/1", cents: 2_500, token) == 204)
        #expect(try await put("/transfers/1", cents: 1, token) == 409)
        // The first branch is prepared when the second one fails.
        #expect(try await put("/transfers/2", cents: -20_000, token) == 409)
        #expect(try await server.sql("SELECT cents FROM accounts", at: checking).contains("7500"))
        #expect(try await server.sql("SELECT cents FROM accounts", at: savings).contains("12500"))
        #expect(try await put("/charges/1", cents: 6_000, token) == 200)
        #expect(try await bank.end() == 0, "\(bank.output)")
    }

    @Test func `a missing URL of an external database ends the start`() async throws {
        let words: [String] = try command(["run", "savings"], with: ["CHECKING_DATABASE_URL="])
        let outcome = try await ForeignProgram(["timeout", "60", "env"] + words).outcome()
        #expect(outcome.status == 64)
        #expect(outcome.output.contains("_DATABASE_URL: a postgres:// URL is missing"), "\(outcome.output)")
    }

    private func command(_ arguments: [String], with variables: [String] = []) throws -> [String] {
        let common: [String] = ["-i", "APUS_DATA=\(directory.file("data"))", "PORT=\(port)"]
        return common + variables + [try BuiltProgram.url("bank").path] + arguments
    }

    private func put(_ path: String, cents: Int, _ token: String) async throws -> Int {
        let body: String = #"{"cents":\#(cents)}"#
        let lines: [String] = [
            "PUT \(path) HTTP/1.1", "Host: 127.0.0.1", "Authorization: Bearer \(token)",
            "Content-Type: application/json",
            "Content-Length: \(body.utf8.count)", "", body,
        ]
        return try await RawConnection.exchange(lines.joined(separator: "\r\n"), port: port, within: .seconds(60))
            .status
    }
}
