import ApusApp
import ApusPlacement
import ApusSQL

extension InventoryStore {
    /// Reservations follow their orders. Available units move only by lending.
    static var partitioning: DatabaseSchema.Partitioning {
        var reservations = PartitionedTables(
            "reservations", id: "order_id", key: .parent(component: ShopPart.order.rawValue, table: "orders"),
            children: ["reservation_lines": "order_id"])
        reservations.afterInsert = { try countMoved($0, sign: 1, $1) }
        reservations.beforeDelete = { try countMoved($0, sign: -1, $1) }
        var partitioning = DatabaseSchema.Partitioning(tables: [reservations])
        partitioning.migrations = [StockPool.migration]
        partitioning.afterCreation = { number, connection in
            if number != StockPool.home { try connection.execute("UPDATE products SET initial = 0, available = 0") }
        }
        return partitioning
    }

    /// Keeps the counters of the products equal to the reservations in this database, and records how much of them is due to moves.
    private static func countMoved(_ ids: [SQLValue], sign: Int64, _ connection: any SQLConnection) throws {
        let orderIDs = Set(ids).compactMap(String.decode)
        var changes: [String: (reserved: Int64, sold: Int64)] = [:]
        for case let found? in try ReservationBook.find(orderIDs, connection) {
            for line in found.lines {
                if found.state == .held { changes[line.productID, default: (0, 0)].reserved += sign * line.quantity }
                if found.state == .committed { changes[line.productID, default: (0, 0)].sold += sign * line.quantity }
            }
        }
        for (id, change) in changes {
            let count = try connection.execute(
                """
                UPDATE products SET reserved = reserved + \(change.reserved), sold = sold + \(change.sold),
                    initial = initial + \(change.reserved + change.sold) WHERE id = \(id)
                """)
            guard count == 1 else {
                throw SQLError(.unavailable, "the product \(id) has not reached this partition yet")
            }
        }
        try connection.execute(each: changes) {
            """
            INSERT INTO moved_stock (product_id, reserved, sold) VALUES (\($0.key), \($0.value.reserved), \($0.value.sold))
            ON CONFLICT (product_id) DO UPDATE
            SET reserved = moved_stock.reserved + excluded.reserved, sold = moved_stock.sold + excluded.sold
            """
        }
    }
}
