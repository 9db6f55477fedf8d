import ApusPrimitives
import ApusText

/// A value of a cursor, which must be compared in the type of the column that it was read from.
package struct SQLSortValue: SQLBindable {
    let value: SQLValue

    package func sqlValue() -> SQLValue { value }
}

/// The statements and cursors of one page.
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
        guard position.count == order.count, self.cursor(at: position) == cursor else {
            throw SQLError(.invalidCursor, "the cursor is not from a page of this query")
        }
    }

    func page(on connection: any SQLConnection) throws -> SQLPage<SQLRow> {
        var rows: [SQLRow] = []
        for range in position.isEmpty ? ["TRUE"] : ranges(from: 0) where rows.count <= limit {
            let rest: SQLQuery = "WHERE \(range) ORDER BY \(sorting) LIMIT \(limit + 1 - rows.count)"
            do {
                rows += try connection.query("SELECT * FROM (\(query)\n) AS page \(rest)")
            } catch var error as SQLError where !position.isEmpty && !error.isProgramError {
                // This statement worked when it produced the cursor, so the cursor's values must be at fault.
                if [.invalidValue, .invalidStatement].contains(error.code) { error.code = .invalidCursor }
                throw error
            }
        }
        let keys: [[SQLValue]] = try rows.map { row in try order.map { try Self.sortValue(of: row, in: $0.column) } }
        let next: String? = rows.count > limit ? cursor(at: keys[limit - 1]) : nil
        guard keys.allSatisfy({ $0.last != .null }), next == nil || next != cursor(at: keys[limit]) else {
            throw SQLError(.misuse, "the order must end with a unique column that is not NULL", sql: query.sql)
        }
        return SQLPage(items: Array(rows.prefix(limit)), nextCursor: next)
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

    /// Returns the values with a checksum of them and of the statement. Bindings and the lengths of lists may change between pages.
    private func cursor(at values: [SQLValue]) -> String {
        var writer = ByteWriter()
        for value in values {
            switch value {
            case .null: writer.write("n")
            case .integer(let number): writer.write("i\(number)")
            case .real(let number): writer.write("r\(number)")
            case .text(let text): writer.write("t" + text)
            case .blob(let bytes): writer.write(Bytes([UInt8(ascii: "b")] + bytes))
            }
        }
        let sql: String = query.sql.replacing(SQLQuery.emptyList, with: "") + sorting.sql
        let statement: [UInt8] = sql.utf8.filter { !"?, \n".utf8.contains($0) }
        writer.write(CRC32C.checksum(statement + writer.bytes))
        return Base64URL.encode(writer.bytes)
    }

    private static func sortValue(of row: SQLRow, in column: String) throws -> SQLValue {
        let index: Int = try row.index(of: column)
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
