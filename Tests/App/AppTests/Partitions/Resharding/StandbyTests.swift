import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import ApusStock

/// Reshardings and failovers of servers that have real asynchronous standbys.
@Suite(.tags(.system)) struct StandbyTests {
    private static let settings = ["fsync = off", "wal_retrieve_retry_interval = 100ms", "wal_sender_timeout = 0"]

    @Test func `no slot moves while a standby is hidden, lags or is disconnected`() async throws {
        let primary = try await PostgresServer(Self.settings)
        try await primary.sql("CREATE USER bank PASSWORD 'secret'; CREATE DATABASE bank OWNER bank")
        let standby = try await Self.standby(of: primary)
        let bank = try await PartitionedBank(onServer: false, database: primary.url("bank", as: "bank:secret"))
        try await bank.run { _ in
            func expectStall(_ reason: String) async throws {
                try await eventually { bank.output.contains(reason) || bank.output.contains("is complete") }
                try #require(try await bank.partition(1).servedSlots.count == 256)
                #expect(try await bank.partition(2).slots.isEmpty)
            }
            try await bank.deposit()
            try await Self.waitUntilCounted(by: bank)
            let receiver = try await standby.sql("SELECT pid FROM pg_stat_wal_receiver")
            try await standby.run("kill -STOP \(receiver)")
            try await primary.sql("SELECT pg_create_physical_replication_slot('spare', true)")
            async let added: Void = bank.reshard("--add", bank.directory.file("second"))
            try await expectStall("replication slot spare")
            try await primary.sql("SELECT pg_drop_replication_slot('spare')")
            try await expectStall("GRANT pg_read_all_stats TO bank")
            try await primary.sql("GRANT pg_read_all_stats TO bank")
            try await expectStall("lags")
            try await primary.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
            try await expectStall("0 of its 1 standby(s) are connected")
            try await standby.run("kill -CONT \(receiver)")
            try await added
            try await bank.waitFor([128, 200, 255], at: 2)
        }
    }

    @Test func `no slot switches until the target's standby has the copy`() async throws {
        let primary = try await PostgresServer(Self.settings)
        let standby = try await Self.standby(of: primary)
        let bank = try await PartitionedBank(onServer: false)
        try await bank.run { _ in
            try await bank.deposit()
            let receiver = try await standby.sql("SELECT pid FROM pg_stat_wal_receiver")
            try await standby.run("kill -STOP \(receiver)")
            async let added: Void = bank.reshard("--add", primary.url())
            try await eventually { bank.output.contains("may lack the copy") || bank.output.contains("is complete") }
            try #require(try await bank.partition(1).servedSlots.count == 256)
            try await standby.run("kill -CONT \(receiver)")
            try await added
            try await bank.waitFor([128, 200, 255], at: 2)
        }
    }

    @Test(.tags(.prove), arguments: [true, false])
    func `a source that has failed over serves no slot that an unreachable target may have`(missesCatalog: Bool)
        async throws
    {
        let primary = try await PostgresServer(Self.settings)
        let standby = try await Self.standby(of: primary)
        let bank = try await PartitionedBank(onServer: false, database: primary.url())
        let second = try await PostgresServer.shared.newDatabase()
        try await bank.run { runtime in
            try await bank.deposit()
            if !missesCatalog { try await bank.copy(to: second, in: runtime) }
            try await Self.waitUntilCounted(by: bank)
            try await standby.freeze(behind: primary)
            try await bank.holdSwitches(false, in: runtime)
            try await bank.reshard("--add", second, "--forget-standbys")
            try await bank.deposit([255], offset: 1_000)
            // The data directory would notice that the standby lacks the marks of an orderly stop.
            try await primary.kill()
        }
        try await primary.start()
        try await standby.promote(inPlaceOf: primary)
        try await Self.setReachable(false, second)
        try await bank.run { _ in
            let first = try await bank.partition(1)
            try #require(first.servedSlots == Set(0..<128))
            await #expect(throws: Problem.self) { try await first.enter(PartitionedBank.key(inSlot: 255)) }
            #expect(first.stockTimeout == nil)
            try await bank.deposit([0], offset: 2_000)
            #expect(try await bank.losses(at: 1).contains("has suspended the slots 128-255"))
            if !missesCatalog { await expectAppError("add --accept-loss") { try await bank.reshard("--cancel") } }

            try await Self.setReachable(true, second)
            try await bank.deposit([255], offset: 2_000)
            if !missesCatalog { try await bank.reshard("--cancel") }
            try await bank.waitFor(slots: [128, 128])
            try await bank.waitFor([0, 2_000], at: 1)
            try await bank.waitFor([128, 200, 255, 1_255, 2_255], at: 2)
        }
    }

    @Test(.tags(.prove))
    func `only a new run of the server with an unreachable target suspends slots, and they resume`() async throws {
        let bank = try await PartitionedBank(onServer: true)
        let second = try await PostgresServer.shared.newDatabase()
        try await bank.run { runtime in
            func takeOver(afterFailover: Bool) async throws -> Partition {
                try await Self.setReachable(false, second)
                if afterFailover { try await bank.partition(1).control.execute("DELETE FROM apus_partition_server") }
                try await bank.restart(1)
                return try await bank.partition(1)
            }
            try await bank.deposit()
            try await bank.copy(to: second, in: runtime)
            #expect(try await takeOver(afterFailover: false).servedSlots.count == 256)
            #expect(try await takeOver(afterFailover: true).servedSlots.count == 128)
            try await Self.setReachable(true, second)
            try await bank.deposit([255], offset: 1_000)
            try await bank.holdSwitches(false, in: runtime)
            try await bank.reshard()
            try await bank.waitFor([128, 200, 255, 1_255], at: 2)

            let first = try await takeOver(afterFailover: true)
            #expect(first.servedSlots.count == 128)
            #expect(first.stockTimeout == StockVerification.timeout)
            #expect(try await bank.losses(at: 1) == "")
        }
    }

    private static func waitUntilCounted(by bank: PartitionedBank) async throws {
        let control = try await bank.partition(1).control
        try await eventually { try await !control.query("SELECT 1 FROM apus_partition_standbys").isEmpty }
    }

    private static func standby(of primary: PostgresServer) async throws -> PostgresServer {
        let standby = try await PostgresServer(settings, replicating: primary)
        try await eventually { try await primary.sql("SELECT COUNT(replay_lsn) FROM pg_stat_replication") == "1" }
        return standby
    }

    /// Allows or prevents new connections to a database of the shared server.
    private static func setReachable(_ isReachable: Bool, _ url: String) async throws {
        let name = try #require(url.split(separator: "/").last)
        try await PostgresServer.shared.sql("ALTER DATABASE \(name) ALLOW_CONNECTIONS \(isReachable)")
    }
}
