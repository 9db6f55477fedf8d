import ApusPrimitives
import ApusSQL
import Foundation

extension SQLConformance {
    static let numbers: [Check] = [
        Check(name: "pages have each row once, by a 32-bit float or a quotient with ties") { database in
            try await database.transaction { connection in
                try connection.execute("CREATE TABLE hits (id BIGINT PRIMARY KEY, score FLOAT4, price NUMERIC(8, 2))")
                try connection.execute(each: 0..<9) {
                    "INSERT INTO hits VALUES (\($0), \([0.1, 0.3, 0.7][$0 / 3]), \([1, 2, 100][$0 / 3]))"
                }
            }
            for column in ["score", "share"] {
                for direction in [SQLOrder.ascending, SQLOrder.descending] {
                    var found: [Int] = []
                    var cursor: String?
                    repeat {
                        let page: SQLPage<Int> = try await database.page(
                            "SELECT id, score, price / 3.0 AS share FROM hits",
                            orderedBy: [direction(column), .ascending("id")], after: cursor, limit: 2)
                        found += page.items
                        cursor = page.nextCursor
                    } while cursor != nil && found.count < 20
                    try expect(found.sorted() == Array(0..<9), "\(direction(column)) gives \(found)")
                }
            }
        },
        Check(name: "sums, differences and products of decimals are exact") { database in
            try await makeLedger(database, ["1000000.10", "0.20", "-1000000.00"])
            let cases: [(SQLQuery, [String])] = [
                ("SUM(amount) FROM ledger", ["0.3"]), ("AVG(amount) FROM ledger", ["0.1"]),
                ("COALESCE(SUM(amount * 3), 0) AS total FROM ledger", ["0.9"]),
                ("SUM(DISTINCT amount) FILTER (WHERE id <> 1) FROM ledger", ["0.1"]),
                ("SUM(amount) FILTER (WHERE id = 0) + SUM(amount) FILTER (WHERE id = 2) FROM ledger", ["0.1"]),
                ("ledger.amount * 19 / 800000 FROM ledger WHERE id = 2", ["-23.75"]),
                ("\(Decimal(10)) / 4 + COUNT(amount) / 2 FROM ledger", ["3.5"]),
                ("amount FROM ledger WHERE amount + 0.1 <= 0.3 AND amount * 3 > 0", ["0.2"]),
                ("MAX(amount) + MIN(amount) FROM ledger", ["0.1"]),
                ("amount - \(Decimal(1_000_000)) - 2 * 0.01 FROM ledger WHERE id = 0", ["0.08"]),
                ("-amount + 7 / 2 * 0.1 FROM ledger WHERE id = 1", ["0.1"]),
                ("SUM(amount) OVER (ORDER BY id) FROM ledger ORDER BY id", ["1000000.1", "1000000.3", "0.3"]),
                (
                    "SUM(amount) OVER (ORDER BY id ROWS 1 PRECEDING) FROM ledger ORDER BY id",
                    ["1000000.1", "1000000.3", "-999999.8"]
                ),
                ("SUM(CASE WHEN id = 0 THEN amount - 1000000 ELSE 0 END) FROM ledger", ["0.1"]),
            ]
            for (query, texts) in cases {
                let found = try await database.query("SELECT \(query)", as: Decimal.self)
                try expect(found == texts.map(decimal), "\(query.sql) is \(found)")
            }
        },
        Check(name: "a balance stays exact through many updates") { database in
            try await makeLedger(database, ["9999999.90"])
            var random = SeededRandom(seed: 5)
            let amounts: [Decimal] = (0..<50).map { _ in Decimal(Int.random(in: 1...9_999, using: &random)) / 100 }
            try await database.transaction { connection in
                try connection.execute(each: amounts) {
                    "INSERT INTO ledger VALUES (0, \($0), 0) ON CONFLICT (id) DO UPDATE SET amount = ledger.amount + excluded.amount"
                }
                try connection.execute(each: amounts + [decimal("9999999.60")]) {
                    "UPDATE ledger SET amount = amount - \($0) WHERE id = 0"
                }
            }
            let found = try await database.query(
                "SELECT amount FROM ledger WHERE amount = \(decimal("0.3"))", as: Decimal.self)
            try expect(found == [decimal("0.3")], "the balance is \(found)")
        },
        Check(name: "a decimal of more than 15 digits is exact, or an error") { database in
            try await makeLedger(database, ["123456789", "0.00000001", "100000000000000", "1234567.891"])
            try await database.execute("CREATE VIEW gaps AS SELECT id, wide - 1234567 AS gap FROM ledger")
            let cases: [(SQLQuery, String)] = [
                ("SELECT SUM(wide) FROM ledger WHERE id < 2", "123456789.00000001"),
                ("SELECT SUM(wide) FROM ledger WHERE id IN (1, 2)", "100000000000000.00000001"),
                ("SELECT (MAX(wide) + MIN(wide)) * 2 FROM ledger WHERE id < 2", "246913578.00000002"),
                ("SELECT wide * wide FROM ledger WHERE id = 3", "1524157877488.187881"),
                ("SELECT gap FROM gaps WHERE id = 3", "0.891"),
                ("SELECT CAST(\("123456789.00000001") AS NUMERIC)", "123456789.00000001"),
                (
                    "UPDATE ledger SET wide = wide + \(decimal("1e-8")) WHERE id = 0 RETURNING wide",
                    "123456789.00000001"
                ),
                ("UPDATE ledger SET wide = \("123456789.00000003") WHERE id = 0 RETURNING wide", "123456789.00000003"),
            ]
            let isExact: Bool = !(database is SQLiteDatabase)
            for (query, text) in cases {
                do {
                    let found = try await database.transaction { try $0.query(query, as: Decimal.self) }
                    try expect(found == [decimal(text)], "\(query.sql) is \(found)")
                } catch let error as SQLError where !isExact && [.typeMismatch, .invalidValue].contains(error.code) {}
            }
            let sum = try await database.query("SELECT SUM(wide) FROM ledger WHERE id IN (1, 2)", as: Double.self)
            try expect(sum == [1e14], "as a Double, the sum is \(sum)")
            try await expect(.typeMismatch) {
                _ = try await database.query(
                    "SELECT '1.\(SQLQuery(unchecked: String(repeating: "1", count: 45)))'", as: Decimal.self)
            }
        },
        Check(name: "an integer that overflows is rejected, and its row stays readable") { database in
            try await database.transaction { connection in
                try connection.execute("CREATE TABLE counters (id BIGINT PRIMARY KEY, ratio REAL, total BIGINT)")
                try connection.execute("INSERT INTO counters VALUES (1, 0.5, 5)")
            }
            let rejected: [SQLQuery] = [
                "UPDATE counters SET total = total + \(Int.max)", "UPDATE counters SET total = -total - \(Int.max)",
                "UPDATE counters SET total = total * \(Int.max) RETURNING total",
                "INSERT INTO counters SELECT 2, ratio, total * \(Int.max) FROM counters",
                "INSERT INTO counters VALUES (2, 0.5, \(1e19))",
                "INSERT INTO counters VALUES (1, 0, \(Int.max)) ON CONFLICT (id) DO UPDATE SET total = counters.total + excluded.total",
                SQLQuery(unchecked: "UPDATE counters SET total = total + ?", bindings: [.integer(.max)]),
            ]
            for query in rejected {
                try await expect(.invalidValue) { _ = try await database.transaction { try $0.query(query) } }
            }
            try await expect(.invalidValue) {
                try await database.transaction { connection in
                    try connection.execute(each: [1, Int.max]) {
                        "UPDATE counters SET total = total + \($0) WHERE id = 1"
                    }
                }
            }
            try await database.execute("UPDATE counters SET ratio = ratio * \(1e300), total = total + \(Int.max - 5)")
            let totals = try await database.query("SELECT total FROM counters", as: Int.self)
            try expect(totals == [.max], "the totals are \(totals)")
        },
        Check(name: "a column of numbers takes no text and no bytes, and its row stays readable") { database in
            try await database.transaction { connection in
                try connection.execute(
                    "CREATE TABLE wares (name TEXT, stock BIGINT, ratio REAL, price NUMERIC(12, 2), sold BOOLEAN)")
                try connection.execute("INSERT INTO wares VALUES ('a', 5, 0.5, 2, TRUE)")
            }
            let bytes: [UInt8] = [1, 2]
            let rejected: [SQLQuery] = [
                "INSERT INTO wares (name, stock) VALUES ('b', \("many"))", "UPDATE wares SET stock = \("")",
                "UPDATE wares SET stock = \("1.5")", "UPDATE wares SET stock = \("12 apples")",
                "UPDATE wares SET stock = name", "UPDATE wares SET stock = \(bytes)",
                "UPDATE wares SET ratio = \("half")", "UPDATE wares SET price = \("2,50")",
                "UPDATE wares SET sold = \("maybe")",
            ]
            for query in rejected {
                var code: SQLError.Code?
                do { try await database.execute(query) } catch let error as SQLError { code = error.code }
                try expect(
                    code == .invalidValue || code == .typeMismatch, "\(query.sql) gives \(code?.rawValue ?? "no error")"
                )
            }
            try await database.execute("UPDATE wares SET name = '7 days', stock = '42', ratio = '0.25', price = '2.50'")
            let stocks = try await database.query("SELECT stock FROM wares", as: Int.self)
            try expect(stocks == [42], "the stocks are \(stocks)")
        },
    ]

    private static func decimal(_ text: String) -> Decimal { Decimal(string: text) ?? .nan }

    private static func makeLedger(_ database: any SQLDatabase, _ amounts: [String]) async throws {
        try await database.transaction { connection in
            try connection.execute("CREATE TABLE ledger (id BIGINT PRIMARY KEY, amount NUMERIC(18, 2), wide DECIMAL)")
            try connection.execute(each: amounts.map(decimal).enumerated()) {
                "INSERT INTO ledger VALUES (\($0.offset), \($0.element), \($0.element))"
            }
        }
    }
}
