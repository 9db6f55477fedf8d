import TestSupport

@testable import ApusTesting

extension App {
    /// Runs `App.test` on "sqlite" or "postgres".
    static func test(on engine: String, faking fakes: [Fake] = [], _ body: (TestApp) async throws -> Void) async throws
    {
        var url: String = ""
        if engine == "postgres" { url = try await PostgresServer.shared.url() }
        try await TestDatabases.$url.withValue(url) { try await Self.test(faking: fakes, logLevel: .error, body) }
    }
}

extension TestApp {
    /// Returns the journal of a component in alphabetical order, on either engine, and empties it.
    func takeJournal(of component: any Component.Type) async throws -> [String] {
        let rows: [SQLRow] = try await database(of: component).transaction {
            try $0.query("DELETE FROM journal RETURNING entry")
        }
        return try rows.map { try $0.decode("entry", as: String.self) }.sorted()
    }
}
