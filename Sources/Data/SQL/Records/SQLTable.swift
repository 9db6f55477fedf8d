/// A table as the catalog describes it, and the statements that write the properties of a value to it.
struct SQLTable {
    private struct Column {
        let name: String
        /// Whether it rejects NULL, and has a default.
        let replacesNull: Bool
        /// Whether it is a generated ID.
        let isIdentity: Bool
        /// Whether it is `GENERATED ALWAYS AS (…)`, and so cannot be written.
        let isComputed: Bool
        /// Whether it is part of a primary key without `NOT NULL`, in which only SQLite would store NULL.
        let isUncheckedKey: Bool
    }

    private typealias Assignment = (column: Column, value: SQLQuery)

    private let name: String
    private let columns: [Column]
    private let columnNames: [String]
    /// The value of each column that has a property.
    private var values: [SQLQuery?]

    /// Finds the table, and assigns the properties of `row` to its columns.
    ///
    /// - Parameter others: further names that must be columns.
    init(_ name: String, for row: some Encodable, naming others: [String] = [], on connection: any SQLConnection) throws
    {
        let properties: [SQLRowEncoder.Property] = try SQLRowEncoder.properties(of: row)
        var listing: [SQLRow] = try connection.query(Self.listing(of: name, for: .columns))
        var names: [String] = try listing.map { try $0.decode(at: 1) }
        func isMissing(_ name: String) -> Bool { names.firstIndex(ofProperty: name) == nil }
        if properties.contains(where: { isMissing($0.name) }) || others.contains(where: isMissing) {
            // Another process may have added the column.
            listing = try connection.query(Self.listing(of: name, for: .currentColumns))
            names = try listing.map { try $0.decode(at: 1) }
        }
        guard let first = listing.first else {
            throw SQLError(.invalidStatement, "there is no table \(name.debugDescription)")
        }
        self.name = try first.decode(at: 0)
        columnNames = names
        columns = try zip(names, listing).map {
            try Column(
                name: $0, replacesNull: $1.decode(at: 2), isIdentity: $1.decode(at: 3), isComputed: $1.decode(at: 4),
                isUncheckedKey: $1.decode(at: 5))
        }
        values = columns.map { _ in nil }
        for property in properties {
            let index: Int = try index(of: property.name)
            guard values[index] == nil else {
                throw SQLError(
                    .misuse, "two properties of \(type(of: row)) belong to the column \(name).\(names[index])")
            }
            values[index] = property.value
        }
    }

    /// Returns the quoted name of the table or of a column.
    var reference: SQLQuery { "\(name: name)" }
    func reference(to column: String) throws -> SQLQuery { "\(name: columnNames[try index(of: column)])" }

    func insertion() throws -> SQLQuery {
        try checkKey()
        let inserted: [Assignment] = self.inserted
        guard !inserted.isEmpty else { return "INSERT INTO \(reference) DEFAULT VALUES" }
        let names: SQLQuery = Self.list(inserted) { "\(name: $0.column.name)" }
        return "INSERT INTO \(reference) (\(names)) VALUES (\(Self.list(inserted) { $0.value }))"
    }

    func upsert(key: [String]) throws -> SQLQuery {
        guard !key.isEmpty else { throw SQLError(.misuse, "an upsert into \(name) needs the columns of a unique key") }
        // SQLite has no `ON CONFLICT` for a row of defaults, whose generated key is new anyway.
        guard !inserted.isEmpty else { return try insertion() }
        let key: [String] = try key.map { columnNames[try index(of: $0)] }
        let changed: [Assignment] = inserted.filter { !$0.column.isIdentity && !key.contains($0.column.name) }
        let settings: SQLQuery = Self.list(changed) { "\(name: $0.column.name) = excluded.\(name: $0.column.name)" }
        let action: SQLQuery = changed.isEmpty ? "NOTHING" : "UPDATE SET \(settings)"
        return "\(try insertion()) ON CONFLICT (\(Self.list(key) { "\(name: $0)" })) DO \(action)"
    }

    /// Returns nil if no column is to be changed.
    func update(where condition: SQLQuery) -> SQLQuery? {
        let changed: [Assignment] = assignments.filter { !$0.column.isIdentity }
        guard !changed.isEmpty else { return nil }
        let settings: SQLQuery = Self.list(changed) { "\(name: $0.column.name) = \($0.value)" }
        return "UPDATE \(reference) SET \(settings) WHERE \(condition)"
    }

    /// They are in the order of the table, so that the text of a statement does not depend on that of a dictionary.
    private var assignments: [Assignment] {
        zip(columns, values).compactMap { column, value in column.isComputed ? nil : value.map { (column, $0) } }
    }

    /// A nil for a column that rejects NULL is left out if the column has a default or is generated.
    ///
    /// Otherwise it is bound, so that the error blames the value and not the program.
    private var inserted: [Assignment] {
        assignments.filter { column, value in !((column.replacesNull || column.isIdentity) && value.isValidNull) }
    }

    private func checkKey() throws {
        for (column, value) in zip(columns, values) where column.isUncheckedKey && !column.isIdentity {
            guard value?.isValidNull ?? true else { continue }
            var error = SQLError(.notNullViolation, "NOT NULL constraint failed: \(name).\(column.name)")
            error.isProgramError = value == nil
            throw error
        }
    }

    private func index(of property: String) throws(SQLError) -> Int {
        guard let index = columnNames.firstIndex(ofProperty: property) else {
            throw SQLError(
                .noSuchColumn,
                "the table \(name) has no column for \(property.debugDescription); there are: \(columnNames.joined(separator: ", "))"
            )
        }
        return index
    }

    private static func list<Item>(_ items: [Item], _ part: (Item) -> SQLQuery) -> SQLQuery {
        var list = SQLQuery.StringInterpolation(literalCapacity: 0, interpolationCount: items.count)
        list.append(items) { $0.appendInterpolation(part($1)) }
        return SQLQuery(stringInterpolation: list)
    }

    /// Returns the query for the table's name, and for each column the properties of `Column`.
    ///
    /// Its text is for SQLite, and PostgreSQL goes by its purpose. As a query, it passes through every wrapper of a connection.
    private static func listing(of table: String, for purpose: SQLQuery.Purpose) -> SQLQuery {
        var query: SQLQuery = """
            SELECT own.name, info.name, (info."notnull" OR info.pk > 0) AND info.dflt_value IS NOT NULL,
                info.pk > 0 AND own.sql LIKE '%AUTOINCREMENT%' AND info.type LIKE 'INTEGER', info.hidden > 1,
                info.pk > 0 AND NOT info."notnull" AND info.dflt_value IS NULL
            FROM sqlite_master AS own, pragma_table_xinfo(own.name) AS info
            WHERE own.type IN ('table', 'view') AND own.name = \(table) COLLATE NOCASE AND info.hidden <> 1 ORDER BY info.cid
            """
        query.purpose = purpose
        return query
    }
}

extension SQLQuery {
    /// Whether it is one bound NULL. A value that cannot be stored is bound as NULL too, and must go on to throw its error.
    fileprivate var isValidNull: Bool { bindings == [.null] && (try? validate()) != nil }
}
