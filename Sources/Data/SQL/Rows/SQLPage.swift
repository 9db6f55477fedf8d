/// A part of an ordered result, which a method can return.
public struct SQLPage<Item> {
    public var items: [Item]
    /// The URL-safe cursor of the following page, or nil on the last one. It holds the last row's sort values, unencrypted.
    public var nextCursor: String?

    public init(items: [Item], nextCursor: String?) {
        self.items = items
        self.nextCursor = nextCursor
    }
}

extension SQLPage: Sendable where Item: Sendable {}
extension SQLPage: Equatable where Item: Equatable {}
extension SQLPage: Encodable where Item: Encodable {}
extension SQLPage: Decodable where Item: Decodable {}

/// A column of a result by which pages are sorted. NULL is greater than every value.
public struct SQLOrder: Sendable {
    let column: String
    let ascends: Bool

    public static func ascending(_ column: String) -> SQLOrder { SQLOrder(column: column, ascends: true) }
    public static func descending(_ column: String) -> SQLOrder { SQLOrder(column: column, ascends: false) }
}

extension SQLDatabase {
    /// Returns the rows that follow a cursor. With an index on the columns of `order`, the cost does not grow with the position.
    ///
    /// - Parameters:
    ///   - query: a `SELECT` without `ORDER BY` and `LIMIT`, whose result has the columns of `order`.
    ///   - order: its last column must never be NULL, and must distinguish the rows that are equal in the others.
    ///   - cursor: the `nextCursor` of the previous page; nil or empty for the first.
    ///   - limit: the number of rows that the client wants, which is clamped to `1...maxLimit`; nil for `maxLimit`.
    /// - Throws: `SQLError`: `invalidCursor` for a cursor of another statement or order, or a damaged one; `misuse` if the
    ///   order would lose rows; otherwise as `query(_:as:)`.
    @_disfavoredOverload public func page<Item: Decodable>(
        _ query: SQLQuery, as type: Item.Type = Item.self, orderedBy order: [SQLOrder], after cursor: String? = nil,
        limit: Int? = nil, maxLimit: Int = 100
    ) async throws -> SQLPage<Item> {
        let keyset = try Keyset(query, order: order, cursor: cursor ?? "", limit: min(limit ?? maxLimit, maxLimit))
        let page: SQLPage<SQLRow> = try await keyset.page(in: self)
        return SQLPage(items: try page.items.decodeEach(as: type), nextCursor: page.nextCursor)
    }
}
