/// The result of a statement. For a query, it is one page.
public struct CQLResult: Hashable, Sendable {
    public internal(set) var rows: [CQLRow] = []
    /// Nil on the last page. A page that is not the last may be short, or empty.
    package internal(set) var pagingState: [UInt8]?
    /// The server's warnings, such as for a large batch or many tombstones.
    public internal(set) var warnings: [String] = []
    var changedSchema = false

    /// False if the statement had a condition that did not hold; the first row then has the values that were found.
    package var wasApplied: Bool { rows.first?["[applied]"] != .boolean(false) }
}

/// One row of a result.
public struct CQLRow: Hashable, Sendable {
    public let columns: [CQLColumn]
    /// One for each column.
    public let values: [CQLValue]

    /// Nil if there is no such column.
    public subscript(column: String) -> CQLValue? { columns.firstIndex { $0.name == column }.map { values[$0] } }

    /// Ask for an optional where the column may be null.
    ///
    /// - Throws: `.invalid` if there is no such column, or its value is not a `Value`.
    public func value<Value: CQLConvertible>(_ column: String, as _: Value.Type = Value.self) throws(CassandraError)
        -> Value
    {
        guard let found = self[column] else {
            throw CassandraError(.invalid, "there is no column \(column) among \(columns.map(\.name))")
        }
        guard let value = Value(cql: found) else {
            throw CassandraError(.invalid, "the \(found.kind) in column \(column) is no \(Value.self)")
        }
        return value
    }
}
