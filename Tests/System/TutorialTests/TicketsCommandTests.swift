import ApusApp
import Foundation
import TestSupport
import Testing

struct TicketsCommandTests {
    @Test func `a waiting saga can be shown and retried`() async throws {
        let system = try await TicketsSystem()
        try await system.running {
            let ada = try await system.client("ada")
            let seats = try await system.database(of: "seats")
            defer { seats.close() }
            try await seats.database.execute("ALTER TABLE holds RENAME TO unavailable")
            async let outcome = ada.book(1, "A1")
            let show = try system.command("runs", "show", "book/1")
            let retry = try system.command("runs", "retry", "book/1")
            // The command succeeds only between two attempts.
            try await eventually { try await retry.outcome().output == "The next attempt is due now.\n" }
            #expect(try await show.run().contains(/Seats\.Hold +(running|retrying)/))

            try await seats.database.execute("ALTER TABLE unavailable RENAME TO holds")
            let phase = try await outcome.phase
            #expect(phase == .succeeded)
            #expect(try await show.run().contains(/confirm +succeeded/))
            try await expectError(retry, 1, "has ended: it is succeeded")
            try await expectError(system.command("runs", "show", "book/2"), 1, "no run 'book/2'")

            // The process has locked the mailer's log.
            #expect(try await system.command("events", "list").run().contains(/mailer +booked +\d +0 +mailer-1/))
            try await expectError(system.command("events", "replay", "x"), 1, "no dead letter 'x'")
            try await expectError(system.command("events", "discard"), 64, "--all")
        }
    }

    @Test func `a deleted database prevents the start, and a backup restores it`() async throws {
        let system = try await TicketsSystem()
        let backup = system.directory.file("backup")
        try await system.running {
            let ada = try await system.client("ada")
            try await ada.book(1, "A1")
            try await system.command("backup", "--to", backup).run()
            try await ada.book(2, "A2")
        }
        try await expectError(system.command("restore", "--from", backup), 1, "restore to an empty location")
        let seats = system.directory.file("data/seats.db")
        try FileManager.default.removeItem(atPath: seats)
        try await expectError(system.command("run"), 1, "seats.db")
        #expect(!FileManager.default.fileExists(atPath: seats))

        system.variables["APUS_DATA"] = system.directory.file("restored")
        try await system.command("restore", "--from", backup).run()
        try await system.running {
            let ada = try await system.client("ada")
            try await ada.expectBookings(["A1"])
            #expect(try await ada.book(3, "A1").phase == .compensated)
            #expect(try await ada.book(4, "A2").phase == .succeeded)
        }
    }

    @Test func `a running process is healthy, and keeps its port and its data to itself`() async throws {
        let system = try await TicketsSystem()
        try await system.running {
            try await eventually { try await system.command("health").outcome().status == 0 }
            try await expectError(system.command("run"), 1, "port \(system.ports[0]) on 127.0.0.1 is in use")
            try await expectError(system.command("run", with: ["PORT=0"]), 1, "another deployment is using")
        }
        try await expectError(system.command("health"), 1, "is not ready")
    }

    @Test func `invalid arguments and variables are named, and create no data`() async throws {
        let system = try await TicketsSystem()
        let wrongScheme = "ftp://127.0.0.1:\(system.ports[0])"
        let invalid: KeyValuePairs<String, String> = [
            "PORT": "http", "APUS_RPC_PORT": "70000", "APUS_LOG_LEVEL": "loud", "APUS_INSTANCE": "a/b",
            "APUS_DEV_TOKENS": "maybe",
            "APUS_JWKS": "keys.json", "APUS_ENDPOINTS": ",", "DATABASE_URL": wrongScheme, "BROKER_URL": wrongScheme,
        ]
        for (name, value) in invalid {
            try await expectError(system.command("run", with: ["\(name)=\(value)"]), 64, name)
        }
        try await expectError(system.command("run", "payments"), 64, "no component 'payments'")
        try await expectError(system.command("run", "--fast"), 64, "--fast")
        #expect(!FileManager.default.fileExists(atPath: system.directory.file("data")))
    }

    @Test(arguments: ["APUS_HOST=0.0.0.0", "APUS_DEV_TOKENS=0"])
    func `without development tokens, a start needs an issuer`(variable: String) async throws {
        let system = try await TicketsSystem()
        try await system.command("token", "ada").run()
        try await expectError(system.command("run", with: [variable]), 64, "set APUS_JWT_ISSUER")
        withExtendedLifetime(system) {}
    }

    /// Expects the exit status, and a single line that contains `text`.
    private func expectError(
        _ command: ForeignProgram, _ status: Int32, _ text: String, sourceLocation: SourceLocation = #_sourceLocation
    ) async throws {
        let result = try await command.outcome()
        #expect(result.status == status, "\(result.output)", sourceLocation: sourceLocation)
        #expect(
            result.output.contains(text) && result.output.split(separator: "\n").count == 1, "\(result.output)",
            sourceLocation: sourceLocation)
    }
}
