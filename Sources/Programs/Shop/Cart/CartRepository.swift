import ApusApp

/// The carts of several users inside one transaction. They are read once and changed in memory, and `save` writes all changes.
///
/// A cart is addressed by the index of its user in the list that it was loaded for.
struct CartRepository {
    struct Row {
        let productID: String
        var quantity: Int64
        /// The sort key of the line. Removed lines leave gaps.
        let position: Int64

        var line: Cart.Line { Cart.Line(productID: productID, quantity: quantity) }

        /// Returns the lines, oldest first, of rows that begin with `product_id, quantity, position`.
        static func sorted(_ rows: [SQLRow]) throws -> [Row] {
            // An outer join gives one row of NULLs for a cart without lines.
            if case .null? = rows.first?.values.first { return [] }
            var lines = try rows.map {
                Row(productID: try $0.decode(at: 0), quantity: try $0.decode(at: 1), position: try $0.decode(at: 2))
            }
            // ORDER BY would make the database set up a sorter for each cart.
            if lines.count > 1 { lines.sort { ($0.position, $0.productID) < ($1.position, $1.productID) } }
            return lines
        }
    }

    struct Entry {
        let userID: String
        fileprivate(set) var version: Int64
        /// Oldest first.
        fileprivate(set) var rows: [Row]

        var cart: Cart { Cart(version: version, lines: rows.map(\.line)) }

        func quantity(of productID: String) -> Int64? { rows.first { $0.productID == productID }?.quantity }
    }

    private let connection: any SQLConnection
    private(set) var entries: [Entry]
    private var cleared: [String] = []
    private var removed: [(userID: String, productID: String)] = []
    private var written: [(userID: String, row: Row)] = []
    private var advanced: [Int] = []

    /// - Parameter userIDs: each at most once, if any cart will be changed.
    init(of userIDs: [String], _ connection: any SQLConnection) throws {
        self.connection = connection
        entries = try zip(userIDs, connection.query(each: userIDs, Self.query)).map { userID, rows in
            Entry(userID: userID, version: try rows.first?.decode(at: 3) ?? 0, rows: try Row.sorted(rows))
        }
    }

    static func cart(of userID: String, _ connection: any SQLConnection) throws -> Cart {
        try CartRepository(of: [userID], connection).entries[0].cart
    }

    private static func query(of userID: String) -> SQLQuery {
        """
        SELECT product_id, quantity, position, version FROM carts LEFT JOIN cart_lines USING (user_id)
        WHERE carts.user_id = \(userID)
        """
    }

    /// Sets the quantity of a product; a new line goes to the end. This must be the last change to that line before `save`.
    mutating func put(_ productID: String, quantity: Int64, in cart: Int) {
        let index = entries[cart].rows.firstIndex { $0.productID == productID } ?? entries[cart].rows.count
        if index < entries[cart].rows.count {
            entries[cart].rows[index].quantity = quantity
        } else {
            let position = (entries[cart].rows.last?.position ?? 0) + 1
            entries[cart].rows.append(Row(productID: productID, quantity: quantity, position: position))
        }
        written.append((entries[cart].userID, entries[cart].rows[index]))
    }

    mutating func remove(_ productID: String, from cart: Int) {
        entries[cart].rows.removeAll { $0.productID == productID }
        removed.append((entries[cart].userID, productID))
    }

    mutating func clear(_ cart: Int) {
        entries[cart].rows = []
        cleared.append(entries[cart].userID)
    }

    mutating func advance(_ cart: Int) {
        entries[cart].version += 1
        advanced.append(cart)
    }

    func save() throws {
        try connection.execute(each: cleared) { "DELETE FROM cart_lines WHERE user_id = \($0)" }
        try connection.execute(each: removed) {
            "DELETE FROM cart_lines WHERE user_id = \($0.userID) AND product_id = \($0.productID)"
        }
        try connection.execute(each: written) {
            """
            INSERT INTO cart_lines (user_id, product_id, quantity, position)
            VALUES (\($0.userID), \($0.row.productID), \($0.row.quantity), \($0.row.position))
            ON CONFLICT (user_id, product_id) DO UPDATE SET quantity = excluded.quantity
            """
        }
        try connection.execute(each: advanced) {
            """
            INSERT INTO carts (user_id, version) VALUES (\(entries[$0].userID), \(entries[$0].version))
            ON CONFLICT (user_id) DO UPDATE SET version = excluded.version
            """
        }
    }
}
