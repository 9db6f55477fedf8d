import ApusPostgres
import SQLConformance
import TestSupport
import Testing

@Suite(.serialized) struct PostgresConformanceTests {
    /// In a database that sorts as English does, as most do.
    @Test(arguments: SQLConformance.checks, [false, true])
    func `it keeps what every engine promises`(_ check: SQLConformance.Check, writesTakeTurns: Bool) async throws {
        let database = try await PostgresServer.shared.open { $0.writesTakeTurns = writesTakeTurns }
        defer { database.close() }
        try await check.body(database)
    }
}
