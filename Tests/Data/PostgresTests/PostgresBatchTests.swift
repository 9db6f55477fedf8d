import ApusPostgres
import ApusPrimitives
import ApusSQL
import Dispatch
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct PostgresBatchTests {
    @Test func `a statement sees what another program commits while a batch is running`() async throws {
        let server = try await PostgresServer.shared
        let address = try await server.newDatabase()
        let database = try await server.open(at: address) { ($0.schema, $0.writesTakeTurns) = ("items", true) }
        let other = try await server.open(at: address) { $0.schema = "items" }
        defer { for one in [database, other] { one.close() } }
        let (begun, committed) = (Locked(false), DispatchSemaphore(value: 0))
        async let first: Void = database.transaction { connection in
            _ = try connection.query("SELECT 1")
            if !begun.withLock({ exchange(&$0, with: true) }) { committed.wait() }
        }
        try await eventually { begun.withLock { $0 } }
        try await other.execute("INSERT INTO items VALUES (1)")
        async let deleted = database.execute("DELETE FROM items")
        // A round trip, during which the statement joins the queue.
        _ = try await other.query("SELECT 1")
        committed.signal()
        try await first
        #expect(try await deleted == 1)
    }

    @Test func `programs that all take turns lose no update, and a deferred error rolls back`() async throws {
        let server = try await PostgresServer.shared
        let address = try await server.newDatabase()
        var programs: [PostgresDatabase] = []
        defer { for program in programs { program.close() } }
        for _ in 0..<3 {
            let program = try await server.open(at: address) {
                $0.schema = "items"
                $0.writesTakeTurns = true
                $0.allWritersTakeTurns = true
            }
            programs.append(program)
        }
        try await programs[0].execute("INSERT INTO items VALUES (1, 0)")
        try await withThrowingDiscardingTaskGroup { group in
            for program in programs {
                group.addTask {
                    for round in 0..<40 {
                        let error = try await failure {
                            try await program.transaction { connection in
                                let amount: Int = try connection.queryValue("SELECT amount FROM items") ?? 0
                                try connection.execute(each: [
                                    "UPDATE items SET amount = \(amount + 1)", "SELECT 1 / \(round % 4)",
                                ])
                            }
                        }
                        #expect(error?.code == (round % 4 == 0 ? .invalidValue : nil))
                    }
                }
            }
        }
        #expect(try await programs[0].number("SELECT amount FROM items") == 90)
    }

    @Test func `transactions that fail do not make the others commit one by one`() async throws {
        struct Rejection: Error {}
        let database = try await PostgresServer.shared.open { $0.writesTakeTurns = true }
        defer { database.close() }
        let (begun, queued) = (Locked(false), DispatchSemaphore(value: 0))
        async let first: Void = database.transaction { _ in
            if !begun.withLock({ exchange(&$0, with: true) }) { queued.wait() }
        }
        try await eventually { begun.withLock { $0 } }
        let tasks = (0..<60).map { id in
            Task.immediate {
                try await database.transaction { connection in
                    try connection.execute(each: ["INSERT INTO items VALUES (\(id), txid_current())"])
                    if id % 6 == 1 { throw Rejection() }
                    if id % 6 == 2 { try connection.execute(each: ["SELECT 1 / \(0)"]) }
                }
            }
        }
        queued.signal()
        try await first
        for (id, task) in tasks.enumerated() {
            switch id % 6 {
            case 1: await #expect(throws: Rejection.self) { try await task.value }
            case 2: #expect(try await failure { try await task.value }?.code == .invalidValue)
            default: try await task.value
            }
        }
        #expect(try await database.number("SELECT COUNT(*) FROM items") == 40)
        #expect(try await database.number("SELECT COUNT(DISTINCT amount) FROM items") == 1)
    }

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
