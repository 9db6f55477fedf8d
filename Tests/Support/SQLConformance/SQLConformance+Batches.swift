import ApusSQL

extension SQLConformance {
    static let batches: [Check] = [
        Check(name: "many rows are inserted as they are, or not at all") { database in
            try await makeTable(database)
            let texts = ["", "\\N", "\\.", "a\tb\nc\r\n\\", "🐦", String(repeating: "x", count: 400)]
            let rows: [[SQLValue]] = (0..<1_200).map { (id: Int) in
                let photo: SQLValue = id % 7 == 0 ? .null : .blob([UInt8](repeating: UInt8(id % 256), count: id % 3))
                return [.integer(Int64(id)), .text(texts[id % 6]), .real(1 / Double(id)), photo]
            }
            let columns = ["id", "name", "height", "photo"]
            func insert(_ rows: [[SQLValue]], into table: String = "people") async throws {
                try await database.transaction { try $0.insert(rows, into: table, columns: columns) }
            }
            try await expect(.uniqueViolation) { try await insert([rows[0]] + rows) }
            try await expect(.misuse) { try await insert([rows[0], [.null]]) }
            try await expect(.misuse) { try await insert(rows, into: "people; --") }
            try await expect(.invalidStatement) { try await insert(rows, into: "nowhere") }
            try await insert([])
            try await insert(rows)
            let found = try await database.query("SELECT \(names: columns) FROM people ORDER BY id")
            try expect(found.map(\.values) == rows, "the rows changed")
        },
        Check(name: "single statements succeed and fail each for itself") { database in
            try await makeTable(database)
            try await withThrowingDiscardingTaskGroup { group in
                for id in 0..<100 {
                    group.addTask {
                        let insert: SQLQuery = "INSERT INTO people (id) VALUES (\(id))"
                        if id % 10 == 0 { try await expect(.readOnly) { _ = try await database.query(insert) } }
                        try expect(try await database.execute(insert) == 1, "\(id) was not counted")
                        if id % 10 == 1 { try await expect(.uniqueViolation) { try await database.execute(insert) } }
                        let rows = try await database.query("SELECT id FROM people WHERE id = \(id)")
                        try expect(rows.map(\.values) == [[.integer(Int64(id))]], "\(rows) for \(id)")
                    }
                }
            }
        },
        Check(name: "a limit that each transaction checks holds for all together") { database in
            try await makeTable(database)
            try await withThrowingDiscardingTaskGroup { group in
                for id in 0..<60 {
                    group.addTask {
                        try await database.transaction { connection in
                            guard try connection.query("SELECT id FROM people").count < 25 else { return }
                            try connection.execute("INSERT INTO people (id) VALUES (\(id))")
                        }
                    }
                }
            }
            try expect(try await count(database) == 25, "write skew")
        },
    ]
}
