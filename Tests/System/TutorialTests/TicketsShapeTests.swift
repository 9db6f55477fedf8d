import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// Runs one scenario with the same program in three shapes.
struct TicketsShapeTests {
    @Test func `one process`() async throws {
        try await runScenario(on: TicketsSystem(), controlPlane: nil)
    }

    @Test func `three processes with apus server`() async throws {
        try await runScenario(on: TicketsSystem(separately: true), controlPlane: EtcdServer(.apus()))
    }

    @Test(.tags(.system)) func `three processes on PostgreSQL, RabbitMQ and etcd`() async throws {
        async let broker = RabbitServer.shared()
        let system = try await TicketsSystem(separately: true)
        system.variables["DATABASE_URL"] = try await PostgresServer.shared.newDatabase()
        system.variables["BROKER_URL"] = try await broker.url
        try await runScenario(on: system, controlPlane: EtcdServer(.etcd()))
        let files = try FileManager.default.contentsOfDirectory(atPath: system.directory.file("data"))
        #expect(Set(files).isDisjoint(with: ["seats.db", "bookings.db", "mailer.db", "messages"]))
    }

    private func runScenario(on system: TicketsSystem, controlPlane: EtcdServer?) async throws {
        defer { withExtendedLifetime(controlPlane) {} }
        system.variables["APUS_ENDPOINTS"] = controlPlane?.endpointList
        try await system.running {
            let ada = try await system.client("ada")
            let bob = try await system.client("bob")
            // Another data directory has another signing key.
            var stranger = ada
            for token in [nil, try await TicketsSystem().client("ada").token] {
                stranger.token = token
                #expect(try await stranger.put(1, "A1").status == 401)
                #expect(try await stranger.send("GET /mails", to: ada.mailerPort).status == 401)
            }

            for _ in 1...2 { #expect(try await ada.book(1, "A1").phase == .succeeded) }
            #expect(try await bob.put(1, "A1").status == 409)
            let taken = try await bob.book(2, "A1")
            #expect(taken.phase == .compensated && taken.reason == "The seat is taken.")
            // The compensation must not have released Ada's seat.
            #expect(try await bob.book(3, "A1").phase == .compensated)

            #expect(try await bob.put(4, "VIP1").bodyText.contains("above the limit"))
            if let controlPlane {
                let set = [
                    "-i", try BuiltProgram.url("apus").path, "ctl", "config", "set", "--endpoints",
                    controlPlane.endpointList, "bookings", "maxCents",
                ]
                #expect(try await ForeignProgram(set + ["0"]).outcome().status != 0)
                try await ForeignProgram(set + ["20000"]).run()
                try await eventually { try await bob.put(4, "VIP1").bodyText.contains("succeeded") }
            }

            try await killBookings(of: system, during: "book/5") { _ = try await ada.put(5, "B1") }
            try await system.start()
            // The saga ends without a further request.
            try await ada.expectBookings(["A1", "B1"])
            #expect(try await ada.book(5, "B1").phase == .succeeded)

            // A duplicate of an earlier event would be published before this one.
            try await ada.book(6, "C1")
            try await ada.expectBookings(["A1", "B1", "C1"])
            try await bob.expectBookings(controlPlane == nil ? [] : ["VIP1"])
            #expect(try await system.unfinishedSagas() == [])
        }
    }

    /// Holds the write lock of the seats' database, so that the saga cannot pass its first step before the kill.
    private func killBookings(
        of system: TicketsSystem, during saga: String, request: @escaping @Sendable () async throws -> Void
    ) async throws {
        let seats = try await system.database(of: "seats")
        defer { seats.close() }
        let lock = try await HeldTransaction.begin(at: seats, writes: true)
        defer { lock.rollBack() }
        async let interrupted: Void = request()
        try await eventually { try await system.unfinishedSagas() == [saga] }
        try await system.kill("bookings")
        #expect(try await system.unfinishedSagas() == [saga])
        try? await interrupted
    }
}
