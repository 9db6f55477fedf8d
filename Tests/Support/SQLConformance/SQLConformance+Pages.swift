import ApusPrimitives
import ApusSQL
import Foundation

extension SQLConformance {
    static let pages: [Check] = [
        Check(name: "pages have each row once, in any order, with ties and NULL") { database in
            try await makeGoods(database)
            let columns: [String] = ["at", "price", "name", "flag", "ratio", "code"]
            for (index, first) in columns.enumerated() {
                let names: [String] = [first, columns[(index + 1) % columns.count], "id"]
                for directions in [index, 7 - index] {
                    let keys = names.enumerated().map { (name: $1, ascends: directions >> $0 & 1 == 0) }
                    let sorting = keys.map { $0.name + ($0.ascends ? " ASC NULLS LAST" : " DESC NULLS FIRST") }
                    let expected = try await database.query(
                        SQLQuery(unchecked: "SELECT id FROM goods ORDER BY " + sorting.joined(separator: ", ")),
                        as: Int.self)
                    var (found, cursor, count): ([Int], String?, Int) = ([], nil, 0)
                    repeat {
                        // The bindings differ for each page, as the current time would.
                        let page = try await database.page(
                            "SELECT * FROM goods WHERE id NOT IN (\(list: -(count % 3) ..< 0)) -- all", as: Int.self,
                            orderedBy: keys.map { $0.ascends ? .ascending($0.name) : .descending($0.name) },
                            after: cursor, limit: 4)
                        (found, cursor, count) = (found + page.items, page.nextCursor, count + 1)
                    } while cursor != nil && count < 10
                    try expect(found == expected && count == 6, "\(sorting) gives \(found) in \(count) pages")
                }
            }
        },
        Check(name: "a page is bounded, and rejects a bad cursor or order") { database in
            try await makeGoods(database)
            let all: SQLQuery = "SELECT * FROM goods"
            func page(_ query: SQLQuery = all, by order: [SQLOrder] = [.ascending("id")], after cursor: String? = nil)
                async throws -> SQLPage<Int>
            {
                try await database.page(query, orderedBy: order, after: cursor, limit: 2)
            }
            for (limit, count) in [(nil, 5), (Int.max, 5), (5, 5), (0, 1), (Int.min, 1)] as [(Int?, Int)] {
                let items = try await database.page(
                    all, as: Int.self, orderedBy: [.ascending("id")], limit: limit, maxLimit: 5)
                try expect(items.items.count == count, "the limit \(limit ?? -1) gives \(items)")
            }
            try expect(
                try await page("\(all) WHERE id < 0") == SQLPage(items: [], nextCursor: nil), "a page is not empty")
            let cursor: String = try await page(after: "").nextCursor ?? ""
            try await database.execute("DELETE FROM goods WHERE id = 1")
            try expect(try await page(after: cursor).items == [2, 3], "a cursor depends on its row")

            let bad = ["x", "1 OR 1 = 1", "é\0", cursor + "A", String(cursor.dropLast()), "B" + cursor.dropFirst()]
            for text in bad { try await expect(.invalidCursor) { _ = try await page(after: text) } }
            try await expect(.invalidCursor) { _ = try await page("SELECT id FROM missing", after: cursor) }
            try await expect(.invalidCursor) { _ = try await page(by: [.descending("id")], after: cursor) }
            // The checksum is no secret, so a client can put any value into a cursor.
            for field in ["i2", "t'; DROP TABLE goods; --", "t\0", "rnan", "bytes", "n"] {
                var writer = ByteWriter()
                writer.write(field)
                writer.write(CRC32C.checksum(Array("SELECT*FROMgoodsidASC".utf8) + writer.bytes))
                let forged = Data(writer.bytes).base64EncodedString().filter { $0 != "=" }
                do {
                    let items = try await page(after: forged.replacing("+", with: "-").replacing("/", with: "_")).items
                    try expect(items == (field == "i2" ? [3, 4] : []), "\(field) gives \(items)")
                } catch let error as SQLError {
                    try expect(error.code == .invalidCursor && field != "i2", "\(field) gives \(error)")
                }
            }
            for order: [SQLOrder] in [[], [.ascending("id; --")], [.ascending("flag")]] {
                try await expect(.misuse) { _ = try await page("\(all) WHERE flag", by: order) }
            }
            try await expect(.misuse) { _ = try await page("\(all) WHERE id = 0", by: [.ascending("at")]) }
        },
        Check(name: "a NULL in the last column of an order is rejected on whichever page it belongs") { database in
            try await makeGoods(database)
            let query: SQLQuery = "SELECT NULLIF(id, 5) AS id, id / 6 AS shelf FROM goods WHERE id < 12"
            // SQLite sorts NULL last in one direction, and PostgreSQL in the other.
            for last: SQLOrder in [.ascending("id"), .descending("id")] {
                for order: [SQLOrder] in [[last], [.ascending("shelf"), last]] {
                    try await expect(.misuse) {
                        var cursor: String?
                        repeat {
                            let page: SQLPage<Int> = try await database.page(
                                query, orderedBy: order, after: cursor, limit: 2)
                            cursor = page.nextCursor
                        } while cursor != nil
                    }
                }
            }
        },
    ]

    private static func makeGoods(_ database: any SQLDatabase) async throws {
        try await database.transaction { connection in
            try connection.execute(
                """
                CREATE TABLE goods (
                    id BIGINT PRIMARY KEY, at TIMESTAMPTZ, price NUMERIC(8, 2), name TEXT, flag BOOLEAN, ratio REAL, code BLOB)
                """)
            let dates: [Date?] = [nil, Date(timeIntervalSince1970: 1e9), Date(timeIntervalSince1970: 1e9 + 1e-6)]
            let prices: [Decimal?] = [10, Decimal(995) / 100, nil, Decimal(1) / 10]
            let names: [String?] = ["", "\u{E9}", "e\u{301}", nil, "\u{301}'?"]
            let codes: [Data?] = [Data(), Data([0, 255]), nil, Data([0])]
            try connection.execute(each: 0..<24) { id in
                """
                INSERT INTO goods VALUES (\(id), \(dates[id % 3]), \(prices[id % 4]), \(names[id % 5]), \(id % 7 == 0 ? nil : id % 2 == 0),
                    \(Double(id % 3) / 3), \(codes[id / 6]))
                """
            }
        }
    }
}
