import ApusApp
import ApusPostgres
import ApusSQL
import Foundation
import Logging
import TestSupport
import Testing

/// A data directory, and optionally a new PostgreSQL database, for an application with the given schemas.
struct DataFixture {
    let directory: TemporaryDirectory
    var settings: DataSettings
    var schemas: [DatabaseSchema]

    var layout: DataLayout { DataLayout(application: "My-App", schemas: schemas) }

    init(_ schemas: [DatabaseSchema], onServer: Bool) async throws {
        self.schemas = schemas
        directory = try TemporaryDirectory()
        settings = DataSettings(directory: directory.url.appending(path: "data"))
        if onServer { settings.database = try await PostgresAddress(PostgresServer.shared.newDatabase()) }
    }

    /// Opens all databases as a start does, and passes the first to `body`.
    func run(_ body: (ComponentDatabase) async throws -> Void = { _ in }) async throws {
        let data = try await AppData(
            layout, settings: settings, opening: schemas.map(\.name), logger: Logger(label: "test"))
        do {
            try await body(data.databases[0])
        } catch {
            await data.close()
            throw error
        }
        await data.close()
    }

    /// Runs the statements in one transaction, and returns the rows of each.
    @discardableResult
    func query(_ statements: [SQLQuery]) async throws -> [[[SQLValue]]] {
        var results: [[[SQLValue]]] = []
        try await run { database in
            results = try await database.transaction { sql in try statements.map { try sql.query($0).map(\.values) } }
        }
        return results
    }

    @discardableResult
    func backup(to name: String = "backup") async throws -> String {
        var output = ""
        try await layout.backup(settings, to: directory.file(name)) { output += $0 }
        return output
    }

    @discardableResult
    func restore(from other: DataFixture) async throws -> String {
        var output = ""
        try await layout.restore(settings, from: other.directory.file("backup")) { output += $0 }
        return output
    }

    func expectError(_ words: String, _ body: (DataFixture) async throws -> Void) async {
        let error = await #expect(throws: (any Error).self) { try await body(self) }
        #expect(String(describing: error).contains(words))
    }
}

extension DatabaseSchema {
    init(_ name: String, creating statements: [SQLQuery] = ["CREATE TABLE notes (note TEXT)"]) {
        self.init(name, migrations: [SQLMigration("1", statements: statements)])
    }
}
