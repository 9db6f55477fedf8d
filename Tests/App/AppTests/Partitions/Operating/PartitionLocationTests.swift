import ApusPrimitives
import ArgumentParser
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

struct PartitionLocationTests {
    /// A database with a user of its own, whose password the server checks.
    private struct Tenant {
        let server: PostgresServer
        let name = "t\(UInt64.random(in: 0 ... .max))"

        init() async throws {
            server = try await PostgresServer.shared
            try await server.sql("CREATE USER \(name) PASSWORD 'first-secret'; CREATE DATABASE \(name) OWNER \(name)")
        }

        func url(_ password: String? = nil, database suffix: String = "") -> String {
            server.url(name + suffix, as: name + (password.map { ":\($0)" } ?? ""))
        }

        /// Also ends the sessions, as a restart of the server does.
        func changePassword(to password: String) async throws {
            try await server.sql(
                """
                ALTER USER \(name) PASSWORD '\(password)';
                SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '\(name)';
                """)
        }
    }

    @Test(.tags(.prove)) func `owners and movers follow a new password and a new address`() async throws {
        let bank = try await PartitionedBank(onServer: false)
        let tenant = try await Tenant()
        let key = PartitionedBank.key(inSlot: 255)
        try await bank.run { _ in
            try await bank.reshard("--add", tenant.url("first-secret"))
            try await bank.write(["INSERT INTO deposits VALUES (1, \(key)) ON CONFLICT DO NOTHING"], for: key)
            try await tenant.changePassword(to: "second-secret")
            try await bank.expectListing(of: 2, "unreachable", "password authentication failed", "My-App-1@")
            await Self.expectRejection("password authentication failed", bank, "2=" + tenant.url("wrong-secret"))
            let empty = try await tenant.server.newDatabase()
            await Self.expectRejection("does not have the data of partition 2", bank, "2=" + empty)

            let file = bank.directory.file("passwords")
            try "*:*:*:\(tenant.name):second-secret\n".write(toFile: file, atomically: true, encoding: .utf8)
            chmod(file, 0o600)
            try await Self.setLocation(bank, "2=\(tenant.url())?passfile=\(file)")
            #expect(try await !Self.catalog(of: bank).contains("secret"))
            try await bank.write(["INSERT INTO deposits VALUES (2, \(key)) ON CONFLICT DO NOTHING"], for: key)

            // The pass keeps the resharding from ending before its source has another address.
            let pass = try await bank.partition(2).enter(key)
            async let shrinking: Void = bank.reshard("--remove", "2")
            try await eventually { try await bank.partition(1).servedSlots.count > 128 }
            let rename: String = "ALTER DATABASE \(tenant.name) RENAME TO \(tenant.name)_new"
            // A login in progress is not listed yet, so its session survives the change and blocks the rename.
            try await eventually {
                try await tenant.changePassword(to: "third-secret")
                return (try? await tenant.server.sql(rename)) != nil
            }
            pass.end()
            try await Self.setLocation(bank, "2=" + tenant.url("third-secret", database: "_new"))
            try await shrinking
            #expect(try await bank.query("SELECT id FROM deposits", at: 1).count == 2)
            #expect(!bank.output.contains("secret"))
        }
    }

    @Test(.tags(.system)) func `a password from the environment stays out of the catalog`() async throws {
        let tenant = try await Tenant()
        await #expect(processExitsWith: .success) { [url = tenant.url() as String] in
            let bank = try await PartitionedBank(onServer: false)
            setenv("PGPASSWORD", "first-secret", 1)
            setenv("SECOND_PASSWORD", "first-secret", 1)
            let process = try await BankProcess.start("a", of: bank)
            try await bank.reshard("--add", url)
            #expect(try await !PartitionLocationTests.catalog(of: bank).contains("secret"))

            setenv("PGPASSWORD", "wrong-secret", 1)
            await PartitionLocationTests.expectRejection("in UNSET, which", bank, "2=\(url)?password_env=UNSET")
            await PartitionLocationTests.expectRejection("in capitals", bank, "2=\(url)?password_env=first-secret")
            try await PartitionLocationTests.setLocation(bank, "2=\(url)?password_env=SECOND_PASSWORD")
            #expect(try await !PartitionLocationTests.catalog(of: bank).contains("secret"))
            try await eventually { process.epochs[2] == 2 }
            await process.stop()
        }
    }

    @Test func `a location is rejected unless the partition has left for it`() async throws {
        let bank = try await PartitionedBank(onServer: false)
        let old = bank.directory.file("old")
        let new = bank.directory.file("new")
        try await bank.run { _ in try await bank.reshard("--add", old) }
        try FileManager.default.copyItem(atPath: old, toPath: new)
        await Self.expectRejection("is a copy of partition 2", bank, "2=\(new)")
        await Self.expectRejection("partition 1 is where", bank, "1=\(new)")
        await Self.expectRejection("no partition 3", bank, "3=\(new)")
        await Self.expectRejection("does not have the data", bank, "2=\(bank.settings.directory.path)")
        await Self.expectRejection("write NUMBER=LOCATION", bank, "2", "postgres://ada:secret@127.0.0.1/bank")

        try FileManager.default.removeItem(atPath: old)
        try await Self.setLocation(bank, "2=\(new)")
        try await bank.expectListing(of: 2, new, " 128 ")
    }

    @Test func `a copy of the first partition does not use the others while its original exists`() async throws {
        let bank = try await PartitionedBank(onServer: false)
        try await bank.run { _ in try await bank.reshard("--add", bank.directory.file("second")) }
        var fixture = try await DataFixture(bank.layout.schemas, onServer: false)
        fixture.settings.isPartitioned = true
        try FileManager.default.copyItem(at: bank.settings.directory, to: fixture.settings.directory)
        try await Self.expectCopy(PartitionedBank(fixture))

        try FileManager.default.removeItem(at: bank.settings.directory)
        let moved = PartitionedBank(fixture)
        try await moved.run { _ in _ = try await moved.partition(2) }
    }

    @Test(.tags(.prove)) func `a dump of the first partition is noticed, also with another password`() async throws {
        let (original, staging, second) = (try await Tenant(), try await Tenant(), try await Tenant())
        let bank = try await PartitionedBank(onServer: false, database: original.url("first-secret"))
        try await bank.run { _ in try await bank.reshard("--add", second.url("first-secret")) }
        try await eventually {
            try await original.changePassword(to: "first-secret")
            let copy = "CREATE DATABASE \(staging.name)_copy TEMPLATE \(original.name)"
            return (try? await original.server.sql(copy)) != nil
        }
        try await original.server.sql("GRANT \(original.name) TO \(staging.name)")
        for password in ["first-secret", "staging-secret"] {
            try await staging.changePassword(to: password)
            try await Self.expectCopy(
                PartitionedBank(onServer: false, database: staging.url(password, database: "_copy")))
        }
    }

    private static func expectCopy(_ copy: PartitionedBank) async throws {
        let start = await #expect(throws: (any Error).self) { try await copy.run { _ in } }
        let command = await #expect(throws: AppError.self) { _ = try await catalog(of: copy) }
        for message in ["\(start as Any)", "\(command as Any)"] {
            #expect(message.contains("is a copy of") && !message.contains("secret"), "\(message)")
        }
    }

    @Test func `an error of the parser hides passwords`() {
        let text = "Unexpected arguments: 'postgres://ada:top@secret@db/bank', 'host=db password=secret'"
        #expect(
            AppProcess.hidingPasswords(in: text)
                == "Unexpected arguments: 'postgres://ada:…@db/bank', 'host=db password=…'")
    }

    static func setLocation(_ bank: PartitionedBank, _ text: String, further: [String] = []) async throws {
        var output = ""
        let command = try AppPartitionsCommand<Hotel>.parse(["--set-location", text] + further)
        let locations = try DataLocation.byPartition(command.setLocation, from: "--set-location")
        try await bank.layout.setPartitionLocations(bank.settings, to: locations) { output += $0 }
        #expect(output.contains("is now at") && !output.contains("secret"))
    }

    static func expectRejection(_ text: String, _ bank: PartitionedBank, _ words: String...) async {
        let error = await #expect(throws: AppError.self) {
            try await setLocation(bank, words[0], further: Array(words.dropFirst()))
        }
        let message = error?.description ?? ""
        #expect(message.contains(text) && !message.contains("secret"), "\(message)")
    }

    static func catalog(of bank: PartitionedBank) async throws -> String {
        let set = try await PartitionSet(existing: bank.layout, settings: bank.settings)
        defer { set.control.close() }
        return "\(set.catalog.members)"
    }
}
