import ApusApp

extension CartReplica {
    /// Records the values that the rows of an unpartitioned database show, where both were changed in one transaction.
    ///
    /// Partitioned data already has its states, and its store may be ahead of the rows or have other partitions' carts.
    static let firstStatesMigration: SQLMigration = SQLMigration(
        "first states", group: "cart-partition",
        statements: [
            """
            INSERT INTO cart_states (user_id, state) SELECT key, value FROM apus_crdt_values
            WHERE store = 'carts' AND key IN (SELECT user_id FROM shared_carts) AND NOT EXISTS (SELECT 1 FROM cart_states)
            """
        ])
}
