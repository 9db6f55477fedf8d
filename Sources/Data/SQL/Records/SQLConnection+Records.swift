extension SQLConnection {
    /// Inserts a row whose properties go to the columns of their names, regardless of case and underscores.
    ///
    /// Values are stored as an interpolation binds them, and structs, arrays and dictionaries as JSON. A nil is NULL, except
    /// that a `NOT NULL` column then gets its default, such as a generated ID. So does a column without a property.
    ///
    /// - Parameter table: its name, without quotes. It may be a reserved word, and so may its columns.
    /// - Throws: `SQLError`: as an `INSERT`; `noSuchColumn` for a property without a column.
    public func insert(_ row: some Encodable, into table: String) throws {
        try execute(SQLTable(table, for: row, on: self).insertion())
    }

    /// Inserts a row like `insert(_:into:)`, and returns it as it was stored, with its generated ID and its defaults.
    public func insert<Stored: Decodable>(_ row: some Encodable, into table: String, returning type: Stored.Type) throws
        -> Stored
    {
        try inserted(by: "\(SQLTable(table, for: row, on: self).insertion()) RETURNING *").decode(as: type)
    }

    /// Inserts a row like `insert(_:into:)`, and returns the stored value of one column, such as its generated ID.
    public func insert<Value: Decodable>(_ row: some Encodable, into table: String, returning column: String) throws
        -> Value
    {
        let target = try SQLTable(table, for: row, naming: [column], on: self)
        return try inserted(by: "\(target.insertion()) RETURNING \(target.reference(to: column))").decode(at: 0)
    }

    /// Inserts a row like `insert(_:into:)`, or writes its other properties to the row that has the same `key`.
    ///
    /// - Parameter key: the columns of the primary key, or of a unique index.
    /// - Returns: 1, or 0 if the row exists and has no properties besides its key.
    @discardableResult
    public func upsert(_ row: some Encodable, into table: String, key: [String]) throws -> Int {
        try execute(SQLTable(table, for: row, naming: key, on: self).upsert(key: key))
    }

    /// Writes the properties of `changes` to the rows that meet a condition, with the names and formats of `insert(_:into:)`.
    ///
    /// A nil is written as NULL. A property that is not encoded, such as an absent `Patch`, leaves its column alone. A generated
    /// ID is never changed.
    ///
    /// - Returns: the number of rows that meet the condition, also if there is nothing to write.
    /// - Throws: `SQLError`: as an `UPDATE`; `noSuchColumn` for a property without a column.
    @discardableResult
    public func update(_ table: String, set changes: some Encodable, where condition: SQLQuery) throws -> Int {
        let target = try SQLTable(table, for: changes, on: self)
        if let statement = target.update(where: condition) { return try execute(statement) }
        return try queryValue("SELECT COUNT(*) FROM \(target.reference) WHERE \(condition)") ?? 0
    }

    /// Updates rows like `update(_:set:where:)`, and returns them as they are afterwards, in no particular order.
    public func update<Stored: Decodable>(
        _ table: String, set changes: some Encodable, where condition: SQLQuery, returning type: Stored.Type
    ) throws -> [Stored] {
        let target = try SQLTable(table, for: changes, on: self)
        // The line break ends a comment in the condition.
        let statement: SQLQuery? = target.update(where: condition).map { "\($0)\nRETURNING *" }
        return try query(statement ?? "SELECT * FROM \(target.reference) WHERE \(condition)", as: type)
    }

    private func inserted(by statement: SQLQuery) throws -> SQLRow {
        guard let row = try queryOne(statement) else {
            throw SQLError(.misuse, "a trigger has kept the row from being inserted", sql: statement.sql)
        }
        return row
    }
}

extension SQLDatabase {
    /// Runs `SQLConnection.insert(_:into:)` as a transaction.
    public func insert(_ row: some Encodable & Sendable, into table: String) async throws {
        try await transaction { try $0.insert(row, into: table) }
    }

    /// Inserts a row as a transaction, and returns it as it was stored. See `SQLConnection.insert(_:into:)`.
    public func insert<Stored: Decodable & Sendable>(
        _ row: some Encodable & Sendable, into table: String, returning type: Stored.Type
    ) async throws -> Stored {
        try await transaction { try $0.insert(row, into: table, returning: type) }
    }

    /// Inserts a row as a transaction, and returns the stored value of one column. See `SQLConnection.insert(_:into:)`.
    public func insert<Value: Decodable & Sendable>(
        _ row: some Encodable & Sendable, into table: String, returning column: String
    ) async throws -> Value {
        try await transaction { try $0.insert(row, into: table, returning: column) }
    }

    /// Runs `SQLConnection.upsert(_:into:key:)` as a transaction.
    @discardableResult
    public func upsert(_ row: some Encodable & Sendable, into table: String, key: [String]) async throws -> Int {
        try await transaction { try $0.upsert(row, into: table, key: key) }
    }

    /// Runs `SQLConnection.update(_:set:where:)` as a transaction.
    @discardableResult
    public func update(_ table: String, set changes: some Encodable & Sendable, where condition: SQLQuery) async throws
        -> Int
    {
        try await transaction { try $0.update(table, set: changes, where: condition) }
    }

    /// Runs `SQLConnection.update(_:set:where:returning:)` as a transaction.
    public func update<Stored: Decodable & Sendable>(
        _ table: String, set changes: some Encodable & Sendable, where condition: SQLQuery, returning type: Stored.Type
    ) async throws -> [Stored] {
        try await transaction { try $0.update(table, set: changes, where: condition, returning: type) }
    }
}
