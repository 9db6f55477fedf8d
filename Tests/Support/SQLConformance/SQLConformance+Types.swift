import ApusSQL

/// The inherent differences between the engines, for which docs/guides/data/sql.md defines the behavior.
extension SQLConformance {
    static let types: [Check] = [
        Check(name: "text is ordered and compared by its bytes") { database in
            try await makeTable(database)
            let names = ["", " b", "B", "Z", "_", "a", "e\u{301}", "z", "É", "\u{E9}", "\u{FFFD}", "🐦"]
            for (id, name) in names.enumerated().reversed() {
                try await database.execute("INSERT INTO people (id, email) VALUES (\(id), \(name))")
            }
            let ids = try await database.query("SELECT id FROM people ORDER BY email").map {
                try $0.decode(at: 0, as: Int.self)
            }
            try expect(ids == Array(names.indices), "the order is \(ids)")
            let lowered = try await database.query("SELECT lower(email) FROM people WHERE id IN (2, 8) ORDER BY id")
            try expect(lowered.flatMap(\.values) == [.text("b"), .text("É")], "lower() made \(lowered)")
        },
        Check(name: "the common column types hold the same") { database in
            try await database.execute(
                "CREATE TABLE kinds (i INTEGER, r REAL, b BLOB, flag BOOLEAN, day DATE, price NUMERIC(12, 2))")
            let values: [SQLValue] = [
                .integer(.max), .real(.pi), .blob([0, 92]), .integer(1), .text("2024-02-29"), .real(19.99),
            ]
            try await database.execute("INSERT INTO kinds VALUES (\(list: values))")
            let rows = try await database.query("SELECT * FROM kinds WHERE flag = \(true) AND day < \("2024-03-01")")
            try expect(rows.map(\.values) == [values], "they came back as \(rows)")
        },
        Check(name: "expressions have the same types") { database in
            try await makeTable(database)
            try await database.execute("INSERT INTO people (id, age) VALUES (1, \(Int64.max - 1)), (2, 1)")
            let cases: [(SQLQuery, SQLValue)] = [
                ("SUM(age) FROM people", .integer(.max)), ("AVG(id) FROM people", .real(1.5)),
                ("\(7) / \(2)", .integer(3)),
                ("\("7")", .text("7")), ("\(SQLValue.null) IS NULL", .integer(1)),
                ("substr(\("swift"), \(2))", .text("wift")),
            ]
            for (expression, value) in cases {
                let rows = try await database.read { try $0.query("SELECT \(expression)") }
                try expect(rows.map(\.values) == [[value]], "\(expression.sql) is \(rows)")
            }
        },
    ]
}
