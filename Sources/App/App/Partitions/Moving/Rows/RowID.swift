import ApusPlacement

/// The ID of some rows as the mover's tables store it: `i` and an integer, or `t` and a text.
struct RowID: Sendable, Hashable, SQLBindable, SQLDecodable, CustomStringConvertible {
    /// Bytes, because texts can be equal as strings and differ for a database.
    private let bytes: [UInt8]

    private init(stored: String) {
        bytes = Array(stored.utf8)
    }

    init(_ value: SQLValue, in table: String) throws {
        switch value {
        case .integer(let number): self.init(stored: "i\(number)")
        case .text(let text): self.init(stored: "t\(text)")
        default: throw AppError("the IDs and partition keys of \(table) must be text or integers")
        }
    }

    var description: String { String(decoding: bytes.dropFirst(), as: UTF8.self) }

    /// The slot of an ID that is a partition key.
    var slot: Int { PartitionRoute.slot(of: description) }

    /// The value in the application's table.
    var value: SQLValue {
        if bytes.first == UInt8(ascii: "i"), let number = Int64(description) { return .integer(number) }
        return .text(description)
    }

    func sqlValue() -> SQLValue { .text(String(decoding: bytes, as: UTF8.self)) }

    static func decode(_ value: SQLValue) -> RowID? { String.decode(value).map { RowID(stored: $0) } }

    /// Returns the SQL expression for the stored form of a column.
    static func expression(of column: SQLQuery, isOnServer: Bool) -> SQLQuery {
        let type: SQLQuery = isOnServer ? "CAST(pg_typeof(\(column)) AS TEXT)" : "typeof(\(column))"
        return "CASE WHEN \(type) IN ('smallint', 'integer', 'bigint') THEN 'i' ELSE 't' END || CAST(\(column) AS TEXT)"
    }
}
