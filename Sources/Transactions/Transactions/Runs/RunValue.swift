import ApusSQL

/// The input, a result or a signal's payload of a run, as JSON. It is the users' text, so escape it wherever you show it.
public struct RunValue: Hashable, Sendable, Codable {
    /// The limit for an input, an output or a saga's state.
    static let maxCharacters: Int = 16_384
    /// The limit for each of the many results of steps and payloads of signals.
    static let maxListedCharacters: Int = 1_024

    /// The beginning of the JSON: up to 16,384 characters, or 1,024 for the result of a step or the payload of a signal.
    public let json: String
    /// The size of the whole JSON, in bytes.
    public let byteCount: Int

    /// Whether `json` lacks the end of the value, and so cannot be decoded.
    public var isTruncated: Bool { json.utf8.count < byteCount }

    /// Returns the columns from which `init(_:)` reads the beginning of `column`. The rest stays in the database.
    static func columns(of column: SQLQuery, maxCharacters: Int) -> SQLQuery {
        "substr(\(column), 1, CAST(\(maxCharacters) AS INTEGER)) AS value_json, octet_length(\(column)) AS value_bytes"
    }
}

extension RunValue {
    /// Returns nil for NULL.
    init?(_ row: SQLRow) throws {
        guard let json = try row.decode("value_json", as: String?.self) else { return nil }
        self.init(json: json, byteCount: try row.decode("value_bytes"))
    }

    /// Reads one column of a run.
    init?(_ column: SQLQuery, of id: String, from table: SQLQuery, in connection: any SQLConnection) throws {
        let columns: SQLQuery = Self.columns(of: column, maxCharacters: Self.maxCharacters)
        guard let row = try connection.queryOne("SELECT \(columns) FROM \(table) WHERE id = \(id)") else { return nil }
        try self.init(row)
    }
}
