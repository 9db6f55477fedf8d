import ApusApp
import ApusMessaging
import ApusRPC
import ApusSQL
import Foundation
import Logging
import TestSupport
import TestTiers
import Testing

struct AppDataTests {
    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `a later version may add migrations, and add or remove components`(onServer: Bool) async throws {
        var data = try await DataFixture([DatabaseSchema("a"), DatabaseSchema("old")], onServer: onServer)
        try await data.query(["INSERT INTO notes VALUES ('kept')"])
        try await data.backup()
        let second = SQLMigration("2", statements: ["UPDATE notes SET note = note || '!'"])
        data.schemas = [DatabaseSchema("a", migrations: data.schemas[0].migrations + [second]), DatabaseSchema("new")]
        let output = try await data.backup(to: "before")
        #expect(output.contains("new is not included"))
        #expect(output.contains(onServer ? "my_app_old is not included" : "old.db is not included"))

        let target = try await DataFixture(data.schemas, onServer: onServer)
        #expect(try await target.restore(from: data).contains("old.db is not included"))
        await data.expectError("if it was renamed") { try await $0.run() }
        try Data().write(to: URL(filePath: data.directory.file("data/new.db.afresh")))
        for place in [data, target] {
            #expect(try await place.query(["SELECT * FROM notes"])[0] == [[.text("kept!")]])
            #expect(try await !place.backup(to: "after").contains("new is not included"))
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `a lost database is not mistaken for a new component`(onServer: Bool) async throws {
        let data = try await DataFixture([DatabaseSchema("a"), DatabaseSchema("b")], onServer: onServer)
        await data.expectError(onServer ? "has no data" : "there is no directory") { try await $0.backup() }
        try FileManager.default.createDirectory(at: data.settings.directory, withIntermediateDirectories: true)
        await data.expectError("has no data") { try await $0.backup() }
        try await data.run()
        if onServer {
            _ = try await data.layout.withDatabases(data.settings) {
                try await $0[0].database.execute("DROP SCHEMA my_app_b CASCADE")
            }
        } else {
            try FileManager.default.removeItem(atPath: data.directory.file("data/b.db"))
        }
        await data.expectError("b.db.afresh") { try await $0.run() }
        await data.expectError("b.db.afresh") { try await $0.backup() }
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `a backup has the events that wait in an open log`(onServer: Bool) async throws {
        let source = try await DataFixture([DatabaseSchema("a")], onServer: onServer)
        let target = try await DataFixture(source.schemas, onServer: false)
        let group = ConsumerGroup("a", topic: "events")
        try await source.run()
        let log = try EmbeddedBroker(
            directory: source.directory.file("data/messages/a-1"), logger: Logger(label: "test"))
        try await log.declare(Topic("events"))
        try await log.declare(group)
        try await log.publish(Message("waiting"), to: "events")
        try DataDirectory(source.layout, at: source.settings.directory).record(directories: ["messages/a-1"])
        try await source.backup()
        await log.close()

        try await target.restore(from: source)
        try DataDirectory(target.layout, at: target.settings.directory).check(directories: ["messages/a-1"])
        let copy = try EmbeddedBroker(
            directory: target.directory.file("data/messages/a-1"), logger: Logger(label: "test"))
        #expect(try await copy.status(of: group).lag == 1)
        await copy.close()
    }

    @Test func `names that would share a database are rejected`() async throws {
        let data = try await DataFixture([DatabaseSchema("a-b"), DatabaseSchema("A_b")], onServer: false)
        await data.expectError("would share a database") { try await $0.run() }
    }

    @Test func `reads and transactions see the caller`() async throws {
        try await DataFixture([DatabaseSchema("a")], onServer: false).run { database in
            let subjects: [String?] = try await Caller.$current.withValue(Caller(user: "ada")) {
                try await [
                    database.read { _ in Caller.current.subject }, database.transaction { _ in Caller.current.subject },
                ]
            }
            #expect(subjects == ["ada", "ada"])
        }
    }
}
