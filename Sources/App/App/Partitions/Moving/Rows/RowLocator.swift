/// Finds the same rows of a table in two databases, by values that the log of changes records.
///
/// It uses a unique index, and all columns that foreign keys refer to, so that an update never sets off an `ON UPDATE` action.
/// Without such an index, it uses the integers and the beginnings and lengths of texts, which several rows may share.
struct RowLocator: Sendable {
    struct Part: Sendable {
        enum Form: Sendable { case value, prefix, length }

        let column: Int
        var form: Form = .value
    }

    /// The number of characters or bytes of a value that are used to distinguish rows without a key.
    private static let prefixLength: Int = 48

    /// The first is the ID.
    let parts: [Part]
    /// The number of parts at the front that are unique unless one is NULL; 0 without a unique index.
    private let uniqueCount: Int

    init(_ index: Int, of group: StoredGroup) {
        let table: MovedTable = group.tables[index]
        let id: [Int] = table.indices(of: [table.id])
        let unique: [Int]? = table.uniqueIndexes.lazy.compactMap { index -> [Int]? in
            let columns: [Int] = table.indices(of: index.columns.compactMap { $0 })
            return index.condition == nil && columns.count == index.columns.count ? columns : nil
        }.first
        guard let unique else {
            // Integers come first, because comparing them spares reading a long text.
            let others: [Int] = table.columns.indices.filter { !id.contains($0) }
            let exact: [Int] = others.filter { table.columns[$0].kind == .integer || table.columns[$0].type == "uuid" }
            parts =
                (id + exact).map { Part(column: $0) }
                + others.filter { [.text, .blob].contains(table.columns[$0].kind) }.flatMap {
                    [Part(column: $0, form: .length), Part(column: $0, form: .prefix)]
                }
            uniqueCount = 0
            return
        }
        let referred: [Int] = group.tables.flatMap(\.references).filter { $0.parentIndex == index }.flatMap {
            table.indices(of: $0.parentColumns)
        }
        let identities: [Int] = table.columns.indices.filter { table.columns[$0].isIdentity }
        var seen: Set<Int> = []
        parts = (id + unique + referred + identities).filter { seen.insert($0).inserted }.map { Part(column: $0) }
        uniqueCount = Set(id + unique).count
    }

    var hasIndex: Bool { uniqueCount > 0 }

    func isUnique(_ key: RowKey) -> Bool { hasIndex && !key.values.prefix(uniqueCount).contains(.null) }

    /// Returns the values of a row's key. The table must have an index.
    func values(of row: [SQLValue]) -> [SQLValue] { parts.map { row[$0.column] } }

    /// Returns the expression with which a trigger encodes the key of a row.
    ///
    /// - Parameter row: the name of the row with a dot, or nothing.
    func encoding(of row: SQLQuery, in table: MovedTable, idOnly: Bool = false) -> SQLQuery {
        let values: [SQLQuery] = parts.prefix(idOnly ? 1 : parts.count).map { part in
            RowKey.encoding(
                expression(part, of: row, in: table),
                of: part.form == .length ? .integer : table.columns[part.column].kind,
                isOnServer: table.isOnServer)
        }
        return SQLQuery(joining: values, with: " || ',' || ")
    }

    /// Returns conditions that select the rows with these keys. Without an index, it is one that may select further rows,
    /// because each condition reads all rows of the ID.
    func conditions(for keys: [RowKey], in table: MovedTable) -> [SQLQuery] {
        guard !hasIndex else {
            let names: [String] = parts.map { table.columns[$0.column].name }
            return keys.map { key in
                // SQLite logs a decimal as a double, which PostgreSQL has got as a text.
                let values: [SQLValue] = zip(parts, key.values).map { part, value in
                    guard table.columns[part.column].kind == .decimal, case .real = value else { return value }
                    return CopiedDecimal(value).map { .text($0.text) } ?? value
                }
                return MovedTable.matching(names, values)
            }
        }
        guard !keys.isEmpty else { return [] }
        let terms: [SQLQuery] = parts.enumerated().map { index, part in
            let value: SQLQuery = expression(part, of: "", in: table)
            let distinct: [SQLValue] = Set(keys.map { RowKey(table: 0, values: [$0.values[index]]) }).map {
                $0.values[0]
            }
            let list: SQLQuery = "\(value) IN (\(list: distinct.filter { $0 != .null }))"
            return distinct.contains(.null) ? "(\(list) OR \(value) IS NULL)" : list
        }
        return [SQLQuery(joining: terms, with: " AND ")]
    }

    /// Returns the size of a row of a table without an index, as far as it can be derived from the key.
    func estimatedSize(of key: RowKey) -> Int {
        zip(parts, key.values).reduce(0) { $0 + ($1.0.form == .length ? Int.decode($1.1) ?? 0 : 0) }
    }

    private func expression(_ part: Part, of row: SQLQuery, in table: MovedTable) -> SQLQuery {
        let column: MovedTable.Column = table.columns[part.column]
        let value: SQLQuery = "\(row)\(quoted: column.name)"
        return switch part.form {
        case .value: value
        // SQLite's prefix of an empty blob is NULL, unlike PostgreSQL's.
        case .prefix: "COALESCE(substr(\(value), 1, \(verbatim: String(Self.prefixLength))), \(value))"
        case .length: table.length(of: column, in: row)
        }
    }
}
