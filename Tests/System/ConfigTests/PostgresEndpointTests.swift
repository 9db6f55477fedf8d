import ApusPostgres
import ApusPostgresStore
import Foundation
import Logging
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct PostgresEndpointTests {
    @Test func `commands and the console find the store by the URL of PostgreSQL`() async throws {
        let server = try await PostgresServer.shared
        let url = try await server.newDatabase().replacing("postgres@", with: "postgres:hunter2@")
        let apus = try BuiltProgram.url("apus").path
        func run(_ words: String..., variable: String = "DATABASE_URL") async throws -> String {
            let outcome = try await ForeignProgram(["\(variable)=\(url)", apus] + words).outcome()
            #expect(!outcome.output.contains("hunter2"))
            return "\(outcome.status) \(outcome.output)"
        }
        func createStore(_ schema: String) async throws {
            var settings = PostgresDatabase.Settings()
            settings.schema = schema
            let database = try await PostgresDatabase(PostgresAddress(url), settings: settings)
            defer { database.close() }
            _ = try await PostgresStore(database, logger: Logger(label: "test"))
        }

        #expect(try await run("config", "list").contains(/^1 .*has no coordination store.*DATABASE_URL was used/))
        #expect(try await server.sql("SELECT COUNT(*) FROM pg_tables WHERE tablename LIKE 'apus%'", at: url) == "0")
        try await createStore("one")
        #expect(try await run("config", "set", "order", "limit", "4711").hasPrefix("0 "))
        #expect(try await run("ctl", "put", "key", "value", variable: "APUS_ENDPOINTS") == "0 OK\n")
        #expect(try await run("ctl", "member", "list", "--endpoints", url).contains(/^4 .*needs etcd.*\n$/))

        let (port, directory) = (try await freePorts(1)[0], try TemporaryDirectory())
        let console = try BackgroundProgram([
            "DATABASE_URL=\(url)", apus, "console", "--listen", "\(port)", "--data-dir", directory.path,
        ])
        try await console.wait(for: "console http://")
        let token = try String(contentsOfFile: directory.file("token"), encoding: .utf8).dropLast()
        func page(_ path: String) async throws -> RawResponse {
            try await RawConnection.exchange(
                "GET \(path) HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer \(token)\r\n\r\n", port: port,
                within: .seconds(120))
        }
        try await eventually { try await page("/settings").bodyText.contains("application.properties") }
        for path in ["/queues", "/runs"] { #expect(try await page(path).status == 200) }
        #expect(try await console.end() == 0)
        withExtendedLifetime(directory) {}

        try await createStore("two")
        #expect(try await run("config", "list").contains(/^1 .*schema=NAME.*: one, two/))
        #expect(try await run("ctl", "get", "key", "--endpoints", url + "?schema=one") == "0 key\nvalue\n")
        try await server.sql("CREATE TABLE one.apus_transfers AS SELECT 'store' AS name", at: url)
        #expect(try await run("ctl", "get", "key", "--endpoints", url + "?schema=one").contains("no longer in"))
    }
}
