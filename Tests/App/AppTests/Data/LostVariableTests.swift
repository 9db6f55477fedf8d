import ApusEtcd
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

/// Restarts an application in the same directory without one of the servers that it has used.
struct LostVariableTests {
    /// Expects a rejection that names `variable`, and returns the file whose deletion it offers.
    @discardableResult
    private func rejection(of app: TransferFixture, naming variable: String) async throws -> String {
        let error = try await #require(throws: AppError.self) { try await app.start() }
        #expect(error.description.contains(variable))
        return String(try #require(error.description.firstMatch(of: /delete (\S+)/)).1)
    }

    @Test(.tags(.system)) func `a start without its database, or with an empty one, is rejected`() async throws {
        var app = try await TransferFixture(onServer: true)
        let database = app.settings.data.database
        try await app.start()

        app.settings.data.database = nil
        try await rejection(of: app, naming: "DATABASE_URL")
        #expect(try FileManager.default.contentsOfDirectory(atPath: app.directory.file("data")).count == 1)
        await expectAppError("set DATABASE_URL") {
            try await TransferFixture.layout.withDatabases(app.settings.data) { _ in }
        }
        try await app.addDatabase()
        let (empty, file) = (app.settings.data.database, try await rejection(of: app, naming: "DATABASE_URL"))

        app.settings.data.database = database
        try await app.start()
        try FileManager.default.removeItem(atPath: file)
        app.settings.data.database = empty
        try await app.start()
    }

    @Test(.tags(.system)) func `a database that was created again starts empty, but not one that was emptied`()
        async throws
    {
        let app = try await TransferFixture(onServer: true)
        let server = try await PostgresServer.shared
        let name = try #require(app.settings.data.location.description.firstMatch(of: /\/(d\d+)/)).1
        try await app.start()
        for statement in ["DROP DATABASE \(name) WITH (FORCE)", "CREATE DATABASE \(name)"] {
            try await server.sql(statement)
        }
        try await app.start()

        let drops = try await server.sql(
            "SELECT format('DROP SCHEMA %I CASCADE;', nspname) FROM pg_namespace WHERE starts_with(nspname, 'fair_')",
            at: server.url(String(name)))
        try await server.sql(drops, at: server.url(String(name)))
        try await rejection(of: app, naming: "is empty")
    }

    @Test(.tags(.system)) func `files that a database has replaced are not used again`() async throws {
        var app = try await TransferFixture(onServer: false)
        try await app.start()
        let other = try await TransferFixture(onServer: true)
        try await other.start()
        app.settings.data.database = other.settings.data.database
        try await app.start()

        app.settings.data.database = nil
        try await rejection(of: app, naming: "DATABASE_URL")
    }

    @Test(.tags(.system)) func `a move or a restore brings the data back to the directory`() async throws {
        var server = try await TransferFixture(onServer: true)
        server.settings.instances = TransferFixture.layout.schemas.map { ComponentInstance($0.name) }
        try await server.start()
        var local = server
        local.settings.data.database = nil
        let backup = server.directory.file("backup")
        try await TransferFixture.layout.backup(server.settings.data, to: backup) { _ in }
        var replica = try await TransferFixture(onServer: false)
        replica.settings.data.database = server.settings.data.database
        try await replica.start()

        try await server.move(to: local)
        try await local.start()
        replica.settings.data.database = nil
        try await TransferFixture.layout.restore(replica.settings.data, from: backup) { _ in }
        try await replica.start()
    }

    @Test(.tags(.system)) func `a process on PostgreSQL needs no directory`() async throws {
        let app = try await TransferFixture(onServer: true)
        // Not even root can create a directory in the place of a file.
        try Data().write(to: URL(filePath: app.directory.file("data")))
        for _ in 1...2 { try await app.start() }
    }

    @Test func `on SQLite, a start without its broker is rejected`() async throws {
        var app = try await TransferFixture(onServer: false)
        // The client connects only when it is used.
        app.settings.broker = "amqp://guest:secret@127.0.0.1:\(try await freePorts(1)[0])"
        try await app.start()

        app.settings.broker = nil
        let file = try await rejection(of: app, naming: "BROKER_URL")
        #expect(try !String(contentsOfFile: file, encoding: .utf8).contains("secret"))
        // The Shop's processes need the broker only if they use it.
        var other = app.settings
        other.usesPostgresEngines = false
        other.instances = [ComponentInstance("seats")]
        try await AppRuntime(
            TransferFixture.layout, subscriptions: [TransferFixture.subscription], settings: other, logger: .silent
        ).close()
        try FileManager.default.removeItem(atPath: file)
        try await app.start()
    }

    @Test(.tags(.system)) func `on SQLite, a start without its control plane is rejected`() async throws {
        var app = try await TransferFixture(onServer: false)
        let server = try await EtcdServer(.etcd())
        defer { withExtendedLifetime(server) {} }
        for isTemporary in [true, false] {
            app.settings.controlPlane = nil
            try await app.start()
            app.settings.controlPlane = ControlPlaneAccess(endpoints: server.endpoints)
            app.settings.hasTemporaryControlPlane = isTemporary
            try await app.start()
        }
        app.settings.controlPlane = nil
        try await rejection(of: app, naming: "APUS_ENDPOINTS")
    }
}
