import ApusConsistency
import ApusSQL

/// The rows of the cart service.
struct CartStore: Sendable {
    let database: any SQLDatabase
    /// Nil unless the carts are CRDTs.
    var replica: CartReplica?

    static let migrations =
        [
            SQLMigration(
                "carts", group: "cart",
                statements: [
                    """
                    CREATE TABLE carts (
                        user_id TEXT PRIMARY KEY,
                        version BIGINT NOT NULL
                    )
                    """,
                    """
                    CREATE TABLE cart_lines (
                        user_id TEXT NOT NULL,
                        product_id TEXT NOT NULL,
                        quantity BIGINT NOT NULL CHECK (quantity > 0),
                        position BIGINT NOT NULL,
                        PRIMARY KEY (user_id, product_id)
                    )
                    """,
                    """
                    CREATE TABLE checkouts (
                        order_id TEXT PRIMARY KEY,
                        user_id TEXT NOT NULL,
                        state TEXT NOT NULL CHECK (state IN ('taken', 'restored')),
                        created_at BIGINT NOT NULL
                    )
                    """,
                    """
                    CREATE TABLE checkout_lines (
                        order_id TEXT NOT NULL,
                        product_id TEXT NOT NULL,
                        quantity BIGINT NOT NULL CHECK (quantity > 0),
                        position BIGINT NOT NULL,
                        PRIMARY KEY (order_id, product_id)
                    )
                    """,
                ])
        ] + CartReplica.migrations

    func cart(of userID: String) async throws -> Cart {
        try CartBook.cart(await database.query(CartBook.query(of: userID)))
    }

    /// The cart, and whether other places may have changed it unnoticed.
    func reading(of userID: String) async throws -> (cart: Cart, isCutOff: Bool) {
        guard let answer = try await replica?.cart(of: userID) else { return (try await cart(of: userID), false) }
        return (answer.value, answer.receipt.isDegraded)
    }

    /// A transaction that may change one cart.
    func change<Outcome: Sendable>(
        of userID: String, _ body: @escaping @Sendable (any SQLConnection) throws -> Outcome
    ) async throws -> Outcome {
        guard let replica else { return try await database.transaction(body) }
        return try await replica.change(of: userID, body)
    }

    enum AddOutcome: Hashable, Sendable {
        case changed(Cart)
        /// The cart would hold this many pieces of the product.
        case tooMany(Int64)
        case full
    }

    func add(_ quantity: Int64, of productID: String, to userID: String) async throws -> AddOutcome {
        try await change(of: userID) { connection in
            let book = CartBook(connection: connection, userID: userID)
            let cart = try book.load()
            var lines = cart.lines
            if let index = lines.firstIndex(where: { $0.productID == productID }) {
                let (sum, overflow) = lines[index].quantity.addingReportingOverflow(quantity)
                guard !overflow, sum <= Cart.maxQuantity else { return .tooMany(overflow ? .max : sum) }
                try book.put(productID, quantity: sum)
                lines[index] = Cart.Line(productID: productID, quantity: sum)
            } else {
                guard cart.lines.count < Cart.maxLines else { return .full }
                try book.put(productID, quantity: quantity)
                lines.append(Cart.Line(productID: productID, quantity: quantity))
            }
            try book.advance()
            return .changed(Cart(version: cart.version + 1, lines: lines))
        }
    }

    /// False when the cart has no such line.
    func remove(_ productID: String, from userID: String) async throws -> Bool {
        try await change(of: userID) { connection in
            let book = CartBook(connection: connection, userID: userID)
            guard try book.remove(productID) else { return false }
            try book.advance()
            return true
        }
    }
}
