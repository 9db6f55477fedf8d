import ApusPrimitives
import ApusSQL

extension SQLConformance {
    static let forEachItem: [Check] = [
        Check(name: "statements for many items equal the same statements one by one") { database in
            var random = SeededRandom(seed: 47)
            for table in ["together", "apart"] {
                try await database.execute(
                    """
                    CREATE TABLE \(raw: table) (
                        id BIGINT PRIMARY KEY, n BIGINT, name TEXT, height DOUBLE PRECISION, photo BYTEA, flag BOOLEAN)
                    """)
            }
            for round in 0..<6 * eachShapes.count {
                let shape = eachShapes[round % eachShapes.count]
                let items = (0..<Int.random(in: 0...12, using: &random)).map { _ in EachItem(using: &random) }
                let results = try await database.transaction { connection in
                    let together = try connection.query(each: items) { shape("together", $0) }
                    let apart = try items.map { try connection.query(shape("apart", $0)) }
                    return try [(together, "together"), (apart, "apart")].map { rows, table in
                        rows + [try connection.query("SELECT * FROM \(raw: table) ORDER BY id")]
                    }
                }
                try expect(results[0] == results[1], "round \(round): \(results[0]) instead of \(results[1])")
            }
        },
        Check(name: "a statement without a result fails its transaction, and no read may write") { database in
            try await makeTable(database)
            @Sendable func insert(_ ids: [Int], on connection: any SQLConnection) throws {
                try connection.execute(each: ids) { "INSERT INTO people (id) VALUES (\($0))" }
            }
            try await expect(.uniqueViolation) { try await database.transaction { try insert([1, 2, 1], on: $0) } }
            try await expect(.readOnly) { try await database.read { try insert([1, 2], on: $0) } }
            try await expect(.invalidValue) {
                try await database.transaction { connection in
                    try connection.execute(each: ["a", "\0"]) { "UPDATE people SET name = 'b' WHERE email = \($0)" }
                }
            }
            let seen = try await database.transaction { connection in
                try insert([1, 2, 3], on: connection)
                return try connection.query("SELECT id FROM people").count
            }
            try expect(try await count(database) == 3 && seen == 3, "\(seen) rows were seen")
        },
    ]

    private struct EachItem: Sendable {
        let id: Int
        let number: Int?
        let name: String?
        let height: Double
        let photo: SQLValue
        let flag: Bool

        init(using random: inout SeededRandom) {
            id = .random(in: 0..<16, using: &random)
            number = [nil, 0, 1, 2, -3].shuffled(using: &random)[0]
            name = [nil, "", "NULL", "a,b", "{\"\\}", "🐦", "é", "e\u{301}"].shuffled(using: &random)[0]
            height = .random(in: 0..<1, using: &random)
            photo = [.null, .blob([]), .blob([0, 255])].shuffled(using: &random)[0]
            flag = .random(using: &random)
        }
    }

    /// Some have a form for arrays on PostgreSQL, and others only look as if they had.
    private static let eachShapes: [@Sendable (String, EachItem) -> SQLQuery] = [
        {
            """
            INSERT INTO \(raw: $0) VALUES (\($1.id), \($1.number), \($1.name), \($1.height), \($1.photo), \($1.flag))
            ON CONFLICT DO NOTHING
            """
        },
        { "SELECT id, name, photo, flag FROM \(raw: $0) WHERE id >= \($1.id) ORDER BY id DESC LIMIT 3 -- the last" },
        { "SELECT COUNT(*) AS n, MAX(id) AS n FROM \(raw: $0) WHERE name = \($1.name)" },
        { "SELECT MAX(\($1.id)) AS most FROM \(raw: $0)" },
        { "UPDATE \(raw: $0) SET n = n + \($1.number), height = \($1.height) WHERE id = \($1.id) RETURNING n, name" },
        { "UPDATE \(raw: $0) SET n = n + 1 WHERE n = \($1.number)" },
        { "UPDATE \(raw: $0) SET n = n + 1 WHERE id = \($1.id) AND flag OR id = 3" },
        { "UPDATE \(raw: $0) SET n = n - 1 WHERE name = \($1.name) AND flag = \($1.flag)" },
        { "UPDATE \(raw: $0) SET n = (SELECT MAX(n) + 1 FROM \(raw: $0)) WHERE id = \($1.id)" },
        { "UPDATE \(raw: $0) SET name = \($1.name) WHERE id = \($1.id) RETURNING * -- all" },
        { "DELETE FROM \(raw: $0) WHERE id = \($1.id) AND flag = \($1.flag) RETURNING height -- gone" },
        {
            """
            INSERT INTO \(raw: $0) AS old (id, n) VALUES (\($1.id), \($1.number))
            ON CONFLICT (id) DO UPDATE SET n = old.n + excluded.n
            """
        },
        { "INSERT INTO \(raw: $0) (id) VALUES (\($1.id)) ON CONFLICT DO NOTHING RETURNING id" },
        { $1.flag ? "DELETE FROM \(raw: $0) WHERE id = \($1.id)" : "SELECT n FROM \(raw: $0) WHERE id = \($1.id)" },
    ]
}
