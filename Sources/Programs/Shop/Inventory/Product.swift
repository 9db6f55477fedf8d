import ApusSQL

struct Product: Codable, Hashable, Sendable {
    /// The columns that only catalog replication needs.
    struct Version: Codable, Hashable, Sendable {
        /// The sort key of lists.
        let position: Int64
        /// The number of the product's last change in the database from which it was read.
        var revision: Int64
        /// The time of the merchant's last change at any replica, in milliseconds since 1970, or 0 if there was none.
        let changedAt: Int64
    }

    let id: String
    let name: String
    let description: String
    let price: Money
    let currency: String
    var available: Int64
    /// True if the product is no longer for sale, and otherwise nil.
    var withdrawn: Bool?
    /// Nil in responses to buyers and carts.
    var version: Version?
}

extension Product {
    static let columns: SQLQuery = "id, name, description, price, currency, available, withdrawn"
    static let versionedColumns: SQLQuery = "\(columns), position, revision, changed_at"

    /// Decodes a row that has `columns`, or begins with `versionedColumns`.
    init(_ row: SQLRow) throws {
        try self.init(
            id: row.decode(at: 0), name: row.decode(at: 1), description: row.decode(at: 2), price: row.decode(at: 3),
            currency: row.decode(at: 4), available: row.decode(at: 5),
            withdrawn: row.decode(at: 6, as: Int64.self) == 0 ? nil : true)
        guard row.values.count > 7 else { return }
        version = try Version(position: row.decode(at: 7), revision: row.decode(at: 8), changedAt: row.decode(at: 9))
    }
}
