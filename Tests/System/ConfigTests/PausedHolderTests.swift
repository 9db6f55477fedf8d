import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct PausedHolderTests {
    private let stores = ["store", "config center", "messaging", "SQLite", "PostgreSQL"]

    @Test func `a holder that was stopped until its lease expired resumes, and every store rejects it`() async throws {
        let (server, port) = try await (EtcdServer(.apus()), freePorts(1)[0])
        let broker = try BackgroundProgram([
            BuiltProgram.url("apus").path, "broker", "--data-dir", server.folder.file("messages"), "--listen",
            "127.0.0.1:\(port)",
        ])
        defer { withExtendedLifetime((server, broker)) {} }
        let postgres = try await PostgresServer.shared.newDatabase()
        let addresses = [server.endpointList, "\(port)", server.folder.file("writer.db"), postgres]
        let program = try BuiltProgram.url("lock-holder").path
        try await broker.wait(for: "listens at")

        let old = try BackgroundProgram([program, "old"] + addresses)
        try await old.wait(for: "acquired")
        let new = try BackgroundProgram([program, "new"] + addresses)
        try await eventually(within: .seconds(300)) { !new.isRunning }
        let accepted = ["acquired", "held: true"] + stores.map { "\($0): written, has new" } + ["released"]
        try #require(report(of: new) == accepted, "\(new.output)")
        #expect(report(of: old) == ["acquired"])

        try await eventually(within: .seconds(300)) { !old.isRunning || kill(old.id, SIGCONT) != 0 }
        let rejected = ["acquired", "held: false"] + stores.map { "\($0): fenced, has new" } + ["lost"]
        #expect(report(of: old) == rejected, "\(old.output)")
    }

    private func report(of holder: BackgroundProgram) -> [String] {
        holder.output.split(separator: "\n").filter { $0.hasPrefix("> ") }.map { String($0.dropFirst(2)) }
    }
}
