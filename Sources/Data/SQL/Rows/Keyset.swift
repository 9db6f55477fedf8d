import ApusPrimitives
import ApusText
import Foundation

/// A value of a cursor, which must be compared in the type of the column that it was read from.
package struct SQLSortValue: SQLBindable {
    let value: SQLValue

    package func sqlValue() -> SQLValue { value }
}

/// The statement and the cursors of one page.
struct Keyset: Sendable {
    private let query: SQLQuery
    private let order: [SQLOrder]
    private let limit: Int
    private var sorting: SQLQuery = ""
    /// The sort values of the previous page's last row.
    private var position: [SQLValue] = []

    init(_ query: SQLQuery, order: [SQLOrder], cursor: String, limit: Int) throws {
        self.query = query
        self.order = order
        self.limit = min(max(1, limit), .max - 1)
        try query.validate()
        guard !order.isEmpty else { throw SQLError(.misuse, "a page needs an order") }
        for (index, key) in order.enumerated() {
            // A `NULLS` clause on the last column would keep SQLite from using the index for ties.
            let nulls: SQLQuery = index == order.count - 1 ? "" : key.ascends ? " NULLS LAST, " : " NULLS FIRST, "
            sorting = "\(sorting)\(raw: key.column) \(raw: key.ascends ? "ASC" : "DESC")\(nulls)"
        }
        guard !cursor.isEmpty else { return }
        var reader = ByteReader(Base64URL.decode(cursor.utf8) ?? [])
        position = order.compactMap { _ in (try? reader.readBytes().array).flatMap(Self.value) }
        guard position.count == order.count, self.cursor(of: Self.fields(position)) == cursor else {
            throw SQLError(.invalidCursor, "the cursor is not from a page of this query")
        }
    }

    func page(in database: any SQLDatabase) async throws -> SQLPage<SQLRow> {
        var statement: SQLQuery = self.statement
        statement.purpose = .page
        var rows: [SQLRow]
        do {
            rows = try await database.query(statement)
        } catch var error as SQLError where !position.isEmpty && !error.isProgramError {
            // This statement worked when it produced the cursor, so the cursor's values must be at fault.
            if [.invalidValue, .invalidStatement].contains(error.code) { error.code = .invalidCursor }
            throw error
        }
        guard let first = rows.first else { return SQLPage(items: [], nextCursor: nil) }
        let columns: [Int] = try order.map { try first.index(of: $0.column) }
        func fields(ofRow index: Int) -> ByteWriter {
            Self.fields(columns.map { Self.sortValue(of: rows[index], at: $0) })
        }
        let last: ByteWriter? = rows.count > limit ? fields(ofRow: limit - 1) : nil
        let hasNull: Bool = rows.contains { $0.values[columns[columns.count - 1]] == .null }
        guard !hasNull, last == nil || last?.bytes != fields(ofRow: limit).bytes else {
            throw SQLError(.misuse, "the order must end with a unique column that is not NULL", sql: query.sql)
        }
        if last != nil { rows.removeLast() }
        return SQLPage(items: rows, nextCursor: last.map(cursor))
    }

    /// Selects the rows of the page, and the one after it.
    ///
    /// Both engines run the parts of such a `UNION ALL` in their order, and stop at its limit. An `ORDER BY` would run them all.
    private var statement: SQLQuery {
        guard !position.isEmpty else {
            return "SELECT * FROM (\(query)\n) AS page ORDER BY \(sorting) LIMIT \(limit + 1)"
        }
        var parts: SQLQuery = ""
        for (index, range) in ranges(from: 0).enumerated() {
            let separator: SQLQuery = index == 0 ? "" : " UNION ALL "
            parts = """
                \(parts)\(separator)SELECT * FROM (SELECT * FROM "all pages" WHERE \(range) ORDER BY \(sorting) LIMIT \(limit + 1)) AS part
                """
        }
        return """
            SELECT * FROM (WITH "all pages" AS NOT MATERIALIZED (\(query)
            ) \(parts) LIMIT \(limit + 1)) AS page
            """
    }

    /// Returns the conditions for the rows after the position, in their order. Joined by `OR`, they would not seek in an index.
    private func ranges(from index: Int) -> [SQLQuery] {
        let column: SQLQuery = "\(raw: order[index].column)"
        let (value, ascends): (SQLValue, Bool) = (position[index], order[index].ascends)
        let bound = SQLSortValue(value: value)
        let beyond: SQLQuery = ascends ? "\(column) > \(bound)" : "\(column) < \(bound)"
        // No comparison finds a NULL in the last column, and `page` must meet one to reject it.
        guard index < order.count - 1 else { return [beyond, "\(column) IS NULL"] }
        let tie: SQLQuery = value == .null ? "\(column) IS NULL" : "\(column) = \(bound)"
        let ties: [SQLQuery] = ranges(from: index + 1).map { "\(tie) AND \($0)" }
        if value == .null { return ascends ? ties : ties + ["\(column) IS NOT NULL"] }
        return ties + (ascends ? [beyond, "\(column) IS NULL"] : [beyond])
    }

    /// Returns the fields with a checksum of them and of the statement. Bindings and the lengths of lists may change between pages.
    private func cursor(of fields: ByteWriter) -> String {
        var sql: String = query.sql
        // This search is much faster than the replacement.
        if strstr(sql, SQLQuery.emptyList) != nil { sql.replace(SQLQuery.emptyList, with: "") }
        sql += sorting.sql
        let ignored: [UInt8] = Array("?, \n".utf8)
        var statement: [UInt8] = Array(sql.utf8)
        statement.removeAll(where: ignored.contains)
        var writer: ByteWriter = fields
        writer.write(CRC32C.checksum(statement + fields.bytes))
        return Base64URL.encode(writer.bytes)
    }

    private static func fields(_ values: [SQLValue]) -> ByteWriter {
        var writer = ByteWriter()
        for value in values {
            switch value {
            case .null: writer.write("n")
            case .integer(let number): writer.write("i" + String(number))
            case .real(let number): writer.write("r\(number)")
            case .text(let text): writer.write("t" + text)
            case .blob(let bytes): writer.write(Bytes([UInt8(ascii: "b")] + bytes))
            }
        }
        return writer
    }

    private static func sortValue(of row: SQLRow, at index: Int) -> SQLValue {
        if case .exact(let digits) = row.origin(at: index) { return .text(digits) }
        return row.values[index]
    }

    private static func value(of field: [UInt8]) -> SQLValue? {
        let text = String(decoding: field.dropFirst(), as: UTF8.self)
        return switch Unicode.Scalar(field.first ?? 0) {
        case "i": Int64(text).map(SQLValue.integer)
        case "r": Double(text).map(SQLValue.real)
        case "t": .text(text)
        case "b": .blob(Array(field.dropFirst()))
        default: .null
        }
    }
}
