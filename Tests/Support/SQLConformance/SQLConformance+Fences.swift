import ApusPrimitives
import ApusSQL

extension SQLConformance {
    /// Adds a person whose ID is the order of the commit and whose age is the token.
    private static func write(_ number: Int64, of lock: String = "report", to database: any SQLDatabase) async throws {
        _ = try await database.transaction(fencedBy: FencingToken(lock: lock, number: number)) { connection in
            let count: Int = try connection.queryValue("SELECT COUNT(*) FROM people") ?? 0
            return try connection.execute("INSERT INTO people (id, age) VALUES (\(count), \(number))")
        }
    }

    private static func tokens(in database: any SQLDatabase) async throws -> [Int64] {
        try await database.query("SELECT age FROM people ORDER BY id").map { try $0.decode(at: 0) }
    }

    static let fences: [Check] = [
        Check(name: "a token is rejected once a greater one of its lock has written") { database in
            try await makeTable(database)
            for number: Int64 in [9, 9, 10] { try await write(number, to: database) }
            try await expect(.fenced) { try await write(9, to: database) }
            try await write(1, of: "other", to: database)
            try await write(.max, to: database)
            try await expect(.misuse) { try await write(0, to: database) }
            let written = try await tokens(in: database)
            try expect(written == [9, 9, 10, 1, .max], "written: \(written)")
        },
        Check(name: "a fenced transaction that fails does not record its token") { database in
            try await expect(.invalidStatement) { try await write(7, to: database) }
            try await makeTable(database)
            try await write(6, to: database)
        },
        Check(name: "racing holders commit in the order of their tokens") { database in
            try await makeTable(database)
            try await withThrowingDiscardingTaskGroup { group in
                for number: Int64 in [3, 1, 4, 1, 5, 9, 2, 6, 5, 9, 8, 9] {
                    group.addTask {
                        do { try await write(number, to: database) } catch let error as SQLError
                            where error.code == .fenced
                        {}
                    }
                }
            }
            let written = try await tokens(in: database)
            try expect(written == written.sorted() && written.suffix(3) == [9, 9, 9], "written: \(written)")
        },
    ]
}
