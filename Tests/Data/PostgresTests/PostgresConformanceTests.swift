import ApusPostgres
import SQLConformance
import TestSupport
import Testing

@Suite(.serialized) struct PostgresConformanceTests {
    enum Turns: CaseIterable {
        case nobody, thisWriter, allWriters
    }

    /// In a database that sorts as English does, as most do.
    @Test(arguments: SQLConformance.checks, Turns.allCases)
    func `it keeps what every engine promises`(_ check: SQLConformance.Check, turns: Turns) async throws {
        let database = try await PostgresServer.shared.open {
            ($0.writesTakeTurns, $0.allWritersTakeTurns) = (turns != .nobody, turns == .allWriters)
        }
        defer { database.close() }
        try await check.body(database)
    }
}
