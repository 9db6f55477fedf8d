import ApusPrimitives

/// The values by which `RowLocator` finds a row of a table.
struct RowKey: Sendable, Hashable {
    let table: Int
    let values: [SQLValue]

    /// Texts can be equal as strings and differ for a database.
    static func == (left: RowKey, right: RowKey) -> Bool {
        left.table == right.table
            && left.values.elementsEqual(right.values) { left, right in
                guard case .text(let one) = left, case .text(let other) = right else { return left == right }
                return one.utf8.elementsEqual(other.utf8)
            }
    }

    /// Returns the expression that encodes a value for the log: a letter for its type, and then its text or hexadecimal digits.
    static func encoding(_ value: SQLQuery, of kind: MovedTable.Column.Kind, isOnServer: Bool) -> SQLQuery {
        guard isOnServer else {
            return """
                CASE typeof(\(value)) WHEN 'null' THEN 'n' WHEN 'integer' THEN 'i' || \(value) WHEN 'real' THEN 'r' || quote(\(value))
                WHEN 'text' THEN 't' || hex(\(value)) ELSE 'b' || hex(\(value)) END
                """
        }
        let encoded: SQLQuery =
            switch kind {
            case .integer: "'i' || \(value)"
            case .boolean: "'i' || CAST(\(value) AS int4)"
            case .blob: "'b' || encode(\(value), 'hex')"
            // Unlike a cast, `concat` gives exactly the text that a query returns.
            default: "'t' || encode(convert_to(concat(\(value)), 'UTF8'), 'hex')"
            }
        return "CASE WHEN num_nulls(\(value)) = 1 THEN 'n' ELSE \(encoded) END"
    }

    /// Decodes a list of values that `encoding` has made, separated by commas.
    static func decode(_ text: String) throws -> [SQLValue] {
        try text.utf8.split(separator: UInt8(ascii: ",")).map { part in
            let content = String(decoding: part.dropFirst(), as: UTF8.self)
            var bytes: [UInt8] {
                let digits: [UInt8] = content.utf8.compactMap(\.hexDigit)
                return stride(from: 1, to: digits.count, by: 2).map { digits[$0 - 1] << 4 | digits[$0] }
            }
            let value: SQLValue? =
                switch part.first {
                case UInt8(ascii: "n"): .some(.null)
                case UInt8(ascii: "i"): Int64(content).map(SQLValue.integer)
                case UInt8(ascii: "r"): Double(content).map(SQLValue.real)
                case UInt8(ascii: "t"): .text(String(decoding: bytes, as: UTF8.self))
                case UInt8(ascii: "b"): .blob(bytes)
                default: nil
                }
            guard let value else { throw SQLError(.corrupt, "an entry of apus_partition_changes is damaged") }
            return value
        }
    }
}
