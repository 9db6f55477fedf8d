import ApusCoordination
import ApusEtcd
import ApusKV
import ApusPostgres
import ApusPostgresBroker
import ApusPostgresStore
import ApusPrimitives
import Foundation
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

@Suite(.tags(.system), .timeLimit(.minutes(5))) struct EngineTransferTests {
    private typealias Fixture = TransferFixture
    private let files: FileManager = .default
    private let group: ConsumerGroup = Fixture.subscription.group

    @Test func `a start carries the logs and the store once, and brings back nothing that was removed since`()
        async throws
    {
        let old = try await Fixture(onServer: false)
        try await old.start(Fixture.fill)
        let new = try await Fixture(onServer: true)
        let data = new.settings.data.directory
        func copyFiles() throws {
            try? files.removeItem(at: data)
            try files.copyItem(at: old.settings.data.directory, to: data)
            for name in try files.contentsOfDirectory(atPath: data.path) where name.contains(".db") {
                try files.removeItem(at: data.appending(path: name))
            }
        }
        try await new.start()
        try copyFiles()
        try await new.start { runtime, broker in
            try await Fixture.expectContents(runtime, broker)
            #expect(try await broker.discardDeadLetters(of: group) == 1)
            try await Fixture.config(in: runtime.store).reset("limit")
            try await runtime.store.delete("plain")
        }
        #expect(EventLog.instanceIDs(in: data).isEmpty && !files.fileExists(atPath: data.path + "/coordination"))
        try DataDirectory(Fixture.layout, at: data).check(directories: ["coordination", "messages/mailer-1"])

        // This is the directory of another replica, a read-only one, or one that was left by a crash before the removal.
        try copyFiles()
        try await new.start { runtime, broker in
            let status = try await broker.status(of: group)
            #expect(status.lag == 3 && status.deadLetters == 0)
            #expect(try await runtime.store.get("apus/config/mailer/limit") == nil)
            #expect(try await runtime.store.get("plain") == nil)
            #expect(try await Fixture.config(in: runtime.store).history().count == 2)
        }
    }

    @Test func `a log in use is taken later, also that of a removed component`() async throws {
        let app = try await Fixture(onServer: true)
        let removed = EventSubscription(of: "printer", to: "paid")
        let log = try EmbeddedBroker(directory: app.directory.file("data/messages/printer-web-2"))
        try await removed.declare(on: log)
        // They exceed one batch.
        let messages = (1...4).map { Message(id: "\($0)", key: "k", body: Array(repeating: 0, count: 900_000)) }
        for message in messages { try await log.publish(message, to: "paid") }
        try await app.start { runtime, broker in
            #expect(try await broker.topics().isEmpty)
            await log.close()
            try await runtime.transfer?.carryLateEvents()
            #expect(try await broker.status(of: removed.group).lag == 4)
            #expect(try await broker.peek(removed.group, limit: 3).map(\.message.id) == ["1", "2", "3"])
        }
    }

    @Test func `a switch drains PostgreSQL, and a start without its variable is rejected`() async throws {
        let app = try await Fixture(onServer: true)
        let (store, successor) = (EmbeddedStore(), try EmbeddedBroker(directory: app.directory.file("successor")))
        try await app.start { runtime, broker in
            try await Fixture.fill(runtime, broker)
            let old = try #require(runtime.transfer)
            var settings = app.settings
            settings.controlPlane = ControlPlaneAccess(endpoints: [])
            let new = EngineTransfer(settings: settings, engines: old.engines, local: old.local, successor: successor)

            let lease = try await runtime.store.grantLease(ttlSeconds: 600).id
            try await runtime.store.put(ServiceInstance.keyPrefix + "mailer/1", "", lease: lease)
            await expectAppError("stop them all") { try await new.start(store: store) }
            try await runtime.store.revokeLease(lease)
            settings.hasTemporaryControlPlane = true
            try await EngineTransfer(settings: settings, engines: old.engines, local: old.local, successor: nil)
                .start(store: EmbeddedStore())
            try await old.start(store: runtime.store)

            try await new.start(store: store)
            try await Fixture.expectKeys(in: store)
            await expectAppError("set APUS_ENDPOINTS") { try await old.run() }
            try await eventually {
                try await new.carryLateEvents()
                let status = try await broker.status(of: group)
                return status.lag + status.deadLetters == 0
            }
            try await Fixture.expectEvents(in: successor)

            try await store.delete("plain")
            try await broker.publish(Message("", id: "late"), to: "sold")
            try await new.start(store: store)
            #expect(try await successor.status(of: group).lag == 4)
            #expect(try await store.get("plain") == nil)

            try await broker.publish(Message("", id: "soon").delayed(by: .milliseconds(300)), to: "sold")
            try await eventually {
                try await new.carryLateEvents()
                return try await successor.peek(group, limit: 10).contains { $0.message.id == "soon" }
            }
            // A process with both other engines follows a move.
            try await old.engines.set(.moved, to: "elsewhere")
            try await new.start(store: store)
            try await old.engines.set(.moved, to: nil)

            for (name, variable) in [("store", "APUS_ENDPOINTS"), ("broker", "BROKER_URL")] {
                await expectAppError("set \(variable)") { try await old.start(store: runtime.store) }
                try await old.engines.database.execute("DELETE FROM fair__apus.apus_transfers WHERE name = \(name)")
            }
            try await old.start(store: runtime.store)
            #expect(try await runtime.store.put("token", "").rawValue > Revision.restoreBump)
            await expectAppError("--bump-revision") { try await new.start(store: store) }
        }
        await successor.close()
    }

    @Test(.tags(.prove)) func `a process switches to RabbitMQ and etcd`() async throws {
        var app = try await Fixture(onServer: true)
        try await app.start(Fixture.fill)
        let (rabbit, etcd) = (try await RabbitServer(.oldest), try await EtcdServer(.etcd()))
        app.settings.broker = rabbit.url
        app.settings.controlPlane = ControlPlaneAccess(endpoints: etcd.endpoints)
        try await app.start { runtime, broker in
            async let _ = runtime.store.run()
            async let _ = runtime.events.run()
            try await Fixture.expectKeys(in: runtime.store)
            try await eventually { try await broker.status(of: group).deadLetters == 1 }
            try await broker.withConsumer(of: group, credit: 1) { consumer in
                for message in Fixture.waiting {
                    let received = try await consumer.receive()
                    #expect(received.map(\.message) == [message])
                    try await consumer.settle(received, .ack)
                }
            }
        }
        withExtendedLifetime((rabbit, etcd)) {}
    }

    @Test(.tags(.prove)) func `a backup of PostgreSQL restores its events and settings to both engines`() async throws {
        var app = try await Fixture(onServer: true)
        app.settings.instances = Fixture.layout.schemas.map { ComponentInstance($0.name) }
        let path = app.directory.file("backup")
        try await app.start { runtime, broker in
            try await Fixture.fill(runtime, broker)
            try await Fixture.layout.backup(app.settings.data, to: path) { _ in }
        }
        #expect(try files.contentsOfDirectory(atPath: app.settings.data.directory.path) == ["fair_uses_postgresql"])
        for onServer in [false, true] {
            let copy = try await Fixture(onServer: onServer)
            try await Fixture.layout.restore(copy.settings.data, from: path) { _ in }
            if onServer { try files.removeItem(at: copy.settings.data.directory) }
            try await copy.start(Fixture.expectContents)
        }

        // The databases are lost, and the broker has acknowledged events whose effects the backup lacks.
        try await app.start { runtime, _ in
            for schema in Fixture.layout.schemas {
                try await runtime.transfer?.engines.database.execute(
                    "DROP SCHEMA \(raw: "fair_" + schema.name) CASCADE")
            }
        }
        await expectAppError("fair__apus has events") {
            try await Fixture.layout.restore(app.settings.data, from: path) { _ in }
        }
    }

    @Test func `a backup knows the lock by which the writers of a schema take turns`() async throws {
        var app = try await Fixture(onServer: true)
        app.settings.instances.append(ComponentInstance("seats"))
        try await app.start()
        let databases = try await DatabaseSet(Fixture.layout, startingAt: app.settings.data.location)
        defer { databases.close() }
        let probe: SQLQuery = "SELECT pg_try_advisory_xact_lock(\(databases.all[1].writeLockKey))"
        let writer = try await HeldTransaction.begin(at: databases.all[1], writes: true)
        #expect(try await databases.all[0].database.query(probe)[0].decode(at: 0, as: Bool.self) == false)
        try await writer.commit()
    }

    @Test(.tags(.prove)) func `moves take the events and settings along, and wait for the processes that use them`()
        async throws
    {
        let local = try await Fixture(onServer: false)
        let (first, second) = (try await Fixture(onServer: true), try await Fixture(onServer: true))
        try await local.start { runtime, broker in
            try await Fixture.fill(runtime, broker)
            #expect(try await local.move(to: first).contains("Stop them all"))
        }
        await expectAppError("set DATABASE_URL") { try await local.start() }
        try await first.start(Fixture.expectContents)

        #expect(try await !first.move(to: second).contains("Stop them all"))
        await expectAppError("change DATABASE_URL") { try await first.start() }
        try await second.start(Fixture.expectContents)
        try await second.move(to: first)

        // A move is interrupted after it has marked its origin, and is taken back.
        try await first.start { runtime, _ in
            let lease = try await runtime.store.grantLease(ttlSeconds: 600).id
            try await runtime.store.put(ServiceInstance.keyPrefix + "mailer/1", "", lease: lease)
            #expect(try await first.move(to: second).contains("Stop them all"))
            try await runtime.store.revokeLease(lease)
            try await runtime.transfer?.engines.set(.moved, to: "second")
        }
        try await second.move(to: first)

        // A process is registered, so the events and settings come only with the first start after it has stopped.
        let target = try await Fixture(onServer: false)
        try await first.start { runtime, _ in
            let lease = try await runtime.store.grantLease(ttlSeconds: 600).id
            try await runtime.store.put(ServiceInstance.keyPrefix + "mailer/1", "", lease: lease)
            #expect(try await first.move(to: target).contains("Stop them all"))
            await expectAppError("stop them first") { try await target.start() }
            try await runtime.store.revokeLease(lease)
        }
        for _ in 1...2 { try await target.start(Fixture.expectContents) }
    }
}
