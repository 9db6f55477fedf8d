/// A partitioned table as its engine's catalog describes it, with the parts of the statements that move its rows.
struct MovedTable: Sendable {
    struct Column: Sendable {
        enum Kind: String, Sendable, SQLDecodable {
            case integer, boolean, real, text, blob
            /// PostgreSQL's exact numbers, which keep their scale only as text.
            case decimal
            /// Other types of a fixed or a variable size.
            case fixed, variable
        }

        let name: String
        let kind: Kind
        let type: String
        /// The type without its length, because a cast to a length would silently cut a value.
        let baseType: String
        let isNormalized: Bool
        let hasZone: Bool
        /// Whether PostgreSQL rejects an update of it.
        let isIdentity: Bool
    }

    /// A foreign key, whose parent may be any table.
    struct Reference: Sendable {
        let parent: String
        var columns: [String]
        var parentColumns: [String]
        /// The position of the parent in the group, or nil if it is outside.
        var parentIndex: Int?
    }

    struct UniqueIndex: Sendable {
        /// Nil stands for an expression.
        var columns: [String?] = []
        /// Only SQLite reports them.
        var collations: [String] = []
        let condition: String?
    }

    /// The memory that a value takes beyond its content, which makes many small rows fill a page too.
    static let valueBytes: Int = 48

    let name: String
    let id: String
    var columns: [Column]
    /// The columns that give the physical order of the rows. A row may get another position when it changes.
    let position: [String]
    var references: [Reference]
    /// The primary key comes first.
    let uniqueIndexes: [UniqueIndex]
    let isOnServer: Bool

    /// The expression for the bytes of a row.
    var size: SQLQuery {
        let lengths: [SQLQuery] = columns.filter { [.text, .blob, .variable].contains($0.kind) }.map {
            "COALESCE(\(length(of: $0)), 0)"
        }
        let overhead: SQLQuery = "CAST(\(verbatim: String(columns.count * Self.valueBytes)) AS BIGINT)"
        return SQLQuery(joining: [overhead] + lengths, with: " + ")
    }

    /// The list that reads all columns without losing anything that `target` could store.
    func selection(for target: MovedTable) -> SQLQuery {
        let values: [SQLQuery] = columns.map {
            if $0.hasZone && !target.isOnServer { return "CAST(\(quoted: $0.name) AS TIMESTAMP)" }
            return $0.kind == .decimal && target.isOnServer ? "CAST(\(quoted: $0.name) AS TEXT)" : "\(quoted: $0.name)"
        }
        return SQLQuery(joining: values, with: ", ")
    }

    /// Returns the expression for the bytes of a value, in a form that need not load it where the engine has one.
    func length(of column: Column, in row: SQLQuery = "") -> SQLQuery {
        let value: SQLQuery = "\(row)\(quoted: column.name)"
        guard isOnServer else { return column.kind == .blob ? "length(\(value))" : "length(CAST(\(value) AS BLOB))" }
        return column.kind == .variable ? "octet_length(CAST(\(value) AS TEXT))" : "octet_length(\(value))"
    }

    func indices(of names: [String]) -> [Int] {
        names.compactMap { name in columns.indices.map { $0 }.first(named: name) { columns[$0].name } }
    }

    static func matching(_ names: [String], _ values: [SQLValue]) -> SQLQuery {
        let terms: [SQLQuery] = zip(names, values).map {
            $1 == .null ? "\(quoted: $0) IS NULL" : "\(quoted: $0) = \($1)"
        }
        return SQLQuery(joining: terms, with: " AND ")
    }

    func insertions(of rows: [[SQLValue]], ending tail: SQLQuery = "") -> [SQLQuery] {
        let head: SQLQuery = "\(insertionHead) VALUES ("
        return rows.map { "\(head)\(list: $0)) \(tail)" }
    }

    /// Returns one statement of PostgreSQL for at least one row, whose text does not depend on their number.
    func arrayInsertion(of rows: [[SQLValue]]) -> SQLQuery {
        let arrays: [SQLQuery] = columns.indices.map { index in "CAST(\(Self.array(rows.map { $0[index] })) AS TEXT[])"
        }
        let casts: [SQLQuery] = columns.map { "CAST(\(quoted: $0.name) AS \(verbatim: $0.baseType))" }
        return """
            \(insertionHead) SELECT \(SQLQuery(joining: casts, with: ", "))
            FROM unnest(\(SQLQuery(joining: arrays, with: ", "))) AS apus_rows (\(quoted: columns.map(\.name)))
            """
    }

    private var insertionHead: SQLQuery {
        "INSERT INTO \(quoted: name) (\(quoted: columns.map(\.name)))\(verbatim: isOnServer ? " OVERRIDING SYSTEM VALUE" : "")"
    }

    private static func array(_ values: [SQLValue]) -> String {
        let digits: [UInt8] = Array("0123456789abcdef".utf8)
        var literal: [UInt8] = []
        for value in values {
            literal.append(UInt8(ascii: literal.isEmpty ? "{" : ","))
            switch value {
            case .null: literal += "NULL".utf8
            case .integer(let number): literal += String(number).utf8
            case .real(let number): literal += String(number).utf8
            case .blob(let bytes):
                literal += #"\\x"#.utf8
                for byte in bytes {
                    literal.append(digits[Int(byte >> 4)])
                    literal.append(digits[Int(byte & 15)])
                }
            case .text(let text):
                literal.append(UInt8(ascii: "\""))
                for byte in text.utf8 {
                    if byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\") { literal.append(UInt8(ascii: "\\")) }
                    literal.append(byte)
                }
                literal.append(UInt8(ascii: "\""))
            }
        }
        return String(decoding: literal, as: UTF8.self) + "}"
    }
}
