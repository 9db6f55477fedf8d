extension SQLRow {
    /// Decodes the properties of a type from the columns of their names, regardless of case and underscores. An optional is nil
    /// for NULL or a missing column. A type without properties, such as `Int` or an enum, is read from the first column.
    ///
    /// - Throws: `SQLError`: `noSuchColumn`, or `typeMismatch` with the column and the type, but not the value.
    @_disfavoredOverload public func decode<T: Decodable>(as type: T.Type = T.self) throws -> T {
        SQLColumnDecoder.isScalar(type) ? try decode(at: 0) : try decodeProperties(positions: nil)
    }

    fileprivate func decodeProperties<T: Decodable>(positions: SQLRowDecoder.Positions?) throws -> T {
        do {
            return try T(from: SQLRowDecoder(row: self, positions: positions))
        } catch is SQLRowDecoder.NoKeys {
            return try decode(at: 0)
        }
    }

    /// Decodes a `Date`, `UUID`, `Data`, `Decimal` or enum, or a nested value from JSON. It throws `noSuchColumn` or `typeMismatch`.
    @_disfavoredOverload
    public func decode<T: Decodable>(_ column: String, as type: T.Type = T.self) throws(SQLError) -> T {
        try decode(at: index(of: column))
    }

    /// Decodes the column at `index`, from 0, like `decode(_:as:)`.
    @_disfavoredOverload
    public func decode<T: Decodable>(at index: Int, as type: T.Type = T.self) throws(SQLError) -> T {
        let value: SQLValue = try decode(at: index)
        do {
            return try SQLColumnDecoder(value: value, origin: origin(at: index)).decode(type)
        } catch is SQLColumnDecoder.Inexact {
            throw SQLError(.typeMismatch, "column \(columns[index]) was rounded in floating point, so it is no \(type)")
        } catch {
            throw failure(at: index, as: type)
        }
    }
}

extension [SQLRow] {
    /// Decodes the rows of one result like `SQLRow.decode(as:)`, and finds the column of each property only once.
    func decodeEach<T: Decodable>(as type: T.Type) throws -> [T] {
        if SQLColumnDecoder.isScalar(type) { return try map { try $0.decode(at: 0) } }
        let positions: SQLRowDecoder.Positions? = count > 1 ? SQLRowDecoder.Positions() : nil
        return try map { try $0.decodeProperties(positions: positions) }
    }
}

extension SQLConnection {
    /// Returns the rows, each decoded by `SQLRow.decode(as:)`.
    @_disfavoredOverload public func query<T: Decodable>(_ query: SQLQuery, as type: T.Type) throws -> [T] {
        try self.query(query).decodeEach(as: type)
    }

    /// Returns the only row, decoded by `SQLRow.decode(as:)`, or nil if there is none. It throws `misuse` if there are several.
    @_disfavoredOverload public func queryOne<T: Decodable>(_ query: SQLQuery, as type: T.Type) throws -> T? {
        try queryOne(query).map { try $0.decode(as: type) }
    }

    /// Returns the first column of the only row, or nil if there is no row.
    @_disfavoredOverload
    public func queryValue<T: Decodable>(_ query: SQLQuery, as type: T.Type = T.self) throws -> T? {
        try queryOne(query).map { try $0.decode(at: 0, as: type) }
    }
}

extension SQLDatabase {
    /// Returns the rows, each decoded by `SQLRow.decode(as:)`.
    @_disfavoredOverload public func query<T: Decodable>(_ query: SQLQuery, as type: T.Type) async throws -> [T] {
        try await self.query(query).decodeEach(as: type)
    }

    /// Returns the only row, decoded by `SQLRow.decode(as:)`, or nil if there is none. It throws `misuse` if there are several.
    @_disfavoredOverload public func queryOne<T: Decodable>(_ query: SQLQuery, as type: T.Type) async throws -> T? {
        try await queryOne(query).map { try $0.decode(as: type) }
    }

    /// Returns the first column of the only row, or nil if there is no row.
    @_disfavoredOverload
    public func queryValue<T: Decodable>(_ query: SQLQuery, as type: T.Type = T.self) async throws -> T? {
        try await queryOne(query).map { try $0.decode(at: 0, as: type) }
    }
}
