import ApusPostgres
import ApusSQL
import TestSupport
import Testing

struct PostgresBatchTests {
    @Test(arguments: [false, true])
    func `a call that shares a transaction sees what was committed before it began`(writesTakeTurns: Bool) async throws
    {
        var settings = PostgresDatabase.Settings()
        settings.writesTakeTurns = writesTakeTurns
        let address = try await PostgresAddress(PostgresServer.shared.newDatabase())
        let database = try await PostgresDatabase(address, settings: settings)
        defer { database.close() }
        try await database.execute("CREATE TABLE marks (id BIGINT PRIMARY KEY, n BIGINT NOT NULL)")
        let missed = try await withThrowingTaskGroup(of: Int.self) { group in
            for lane in 0..<8 {
                group.addTask {
                    var missed = 0
                    for id in stride(from: lane, to: 400, by: 8) {
                        _ = try await database.transaction { try $0.execute("INSERT INTO marks VALUES (\(id), 0)") }
                        missed += try await 1 - database.execute("UPDATE marks SET n = 1 WHERE id = \(id)")
                        missed += try await 1 - database.query("SELECT id FROM marks WHERE id = \(id) AND n = 1").count
                    }
                    return missed
                }
            }
            return try await group.reduce(0, +)
        }
        #expect(missed == 0)
    }
}
