import ApusApp
import ApusConsistency

final class CartStore: Sendable {
    typealias Writer<Input, Outcome> = @Sendable (Input) async throws -> Outcome

    /// Nil unless the carts are CRDTs.
    let replica: CartReplica?
    let add: Writer<Addition, AddOutcome>
    /// Returns false if the cart has no such line.
    let remove: Writer<Removal, Bool>
    /// Empties the cart of a user, and deletes its idempotency keys.
    let forget: Writer<String, Void>
    /// Moves the lines of a cart to an order. It is idempotent for each order.
    let checkOut: Writer<Checkout, CheckoutOutcome>
    /// Returns the lines of an order to the cart, and rejects a checkout of that order that arrives later.
    ///
    /// Lines that were added in the meantime stay. Anything beyond the limits of a cart is dropped.
    let restore: Writer<Restoration, RestoreOutcome>
    let workingRecords: WorkingRecords
    private let read: SQLBatch<String, Cart>
    private let partition: Partition?

    init(database: any SQLDatabase, replica: CartReplica? = nil, partition: Partition? = nil) {
        self.partition = partition
        self.replica = replica
        // Changes of different users share a batch, and each handler keeps its buyer in this partition until the commit.
        // A CRDT is changed for one cart at a time.
        func writer<Input: Sendable, Outcome: Sendable>(
            user: @escaping @Sendable (Input) -> String,
            body: @escaping @Sendable ([Input], any SQLConnection) throws -> [Outcome]
        ) -> Writer<Input, Outcome> {
            guard let replica else { return { [batch = database.batched(key: user, body)] in try await batch($0) } }
            return { input in try await replica.change(of: user(input)) { try body([input], $0)[0] } }
        }
        add = writer(user: { $0.userID }, body: Self.add)
        remove = writer(user: { $0.userID }, body: Self.remove)
        forget = writer(user: { $0 }, body: Self.forget)
        checkOut = writer(user: { $0.userID }, body: Self.checkOut)
        restore = writer(user: { $0.userID }, body: Self.restore)
        workingRecords = WorkingRecords(
            database: database, table: "checkouts", linesTable: "checkout_lines", userColumn: "user_id",
            isMoving: { partition?.isMoving == true })
        read = database.batchedRead { try CartRepository(of: $0, $1).entries.map(\.cart) }
    }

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
        ] + CartReplica.migrations + [RetentionMarks.migration(group: "cart-retention"), CartKeys.migration]

    /// Loads a cart for the cache. The load can outlive the request that keeps its buyer here, and must not cache a moved cart
    /// as empty.
    func cart(of userID: String) async throws -> Cart {
        let cart = try await read(userID)
        guard partition?.serves(userID) ?? true else { throw Problem.keyIsElsewhere }
        return cart
    }

    /// Returns the cart, and whether it may lack changes from other replicas.
    func reading(of userID: String) async throws -> (cart: Cart, isStale: Bool) {
        guard let result = try await replica?.cart(of: userID) else { return (try await read(userID), false) }
        return (result.value, result.receipt.isDegraded)
    }

    struct Addition: Sendable {
        let userID: String
        let productID: String
        let quantity: Int64
        var replaces: Bool = false
        var key: CartKeys.Use?
    }

    enum AddOutcome: Hashable, Sendable {
        case changed(Cart)
        /// The cart would hold this many units of the product.
        case tooMany(Int64)
        case full
        /// The addition was already made with this key. The value is the current cart.
        case repeated(Cart)
        /// The key was already used for a different addition.
        case keyReused
    }

    @Sendable static func add(_ additions: [Addition], _ connection: any SQLConnection) throws -> [AddOutcome] {
        var repository = try CartRepository(of: additions.map(\.userID), connection)
        var keys = try CartKeys(of: additions, connection)
        let outcomes = additions.enumerated().map { cart, addition -> AddOutcome in
            if let line = keys.known[addition.userID] {
                let isSame: Bool = line == Cart.Line(productID: addition.productID, quantity: addition.quantity)
                return isSame ? .repeated(repository.entries[cart].cart) : .keyReused
            }
            var quantity = addition.quantity
            if let present = repository.entries[cart].quantity(of: addition.productID) {
                let (sum, overflow) = quantity.addingReportingOverflow(addition.replaces ? 0 : present)
                guard !overflow, sum <= Cart.maxQuantity else { return .tooMany(overflow ? .max : sum) }
                quantity = sum
            } else if repository.entries[cart].rows.count >= Cart.maxLines {
                return .full
            }
            repository.put(addition.productID, quantity: quantity, in: cart)
            repository.advance(cart)
            keys.record(addition, version: repository.entries[cart].version)
            return .changed(repository.entries[cart].cart)
        }
        try keys.save()
        try repository.save()
        return outcomes
    }

    @Sendable static func forget(_ users: [String], _ connection: any SQLConnection) throws -> [Void] {
        var repository = try CartRepository(of: users, connection)
        for cart in users.indices where !repository.entries[cart].rows.isEmpty {
            repository.clear(cart)
            repository.advance(cart)
        }
        try repository.save()
        try connection.execute(each: users) { "DELETE FROM cart_keys WHERE user_id = \($0)" }
        return users.map { _ in }
    }

    struct Removal: Sendable {
        let userID: String
        let productID: String
    }

    @Sendable static func remove(_ removals: [Removal], _ connection: any SQLConnection) throws -> [Bool] {
        var repository = try CartRepository(of: removals.map(\.userID), connection)
        let outcomes = removals.enumerated().map { cart, removal in
            guard repository.entries[cart].quantity(of: removal.productID) != nil else { return false }
            repository.remove(removal.productID, from: cart)
            repository.advance(cart)
            return true
        }
        try repository.save()
        return outcomes
    }
}
