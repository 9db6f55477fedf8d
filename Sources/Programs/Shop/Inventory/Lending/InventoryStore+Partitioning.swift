import ApusApp
import ApusStock

extension InventoryStore {
    /// Reservations follow their orders. Available units move only by lending.
    static var reservations: PartitionedTables {
        var reservations = PartitionedTables(
            "reservations", id: "order_id", key: .parent(component: Orders.name, table: "orders"),
            children: ["reservation_lines": "order_id"])
        reservations.afterInsert = { try countMoved($0, isArrival: true, $1) }
        reservations.beforeDelete = { try countMoved($0, isArrival: false, $1) }
        return reservations
    }

    private static func countMoved(_ ids: [SQLValue], isArrival: Bool, _ connection: any SQLConnection) throws {
        let found = try ReservationRepository.find(Set(ids).compactMap(String.decode), connection).compactMap(\.self)
        try table.countMoved(
            reserved: found.filter { $0.state == .held }.flatMap(\.lines),
            sold: found.filter { $0.state == .committed }.flatMap(\.lines), isArrival: isArrival, connection)
    }
}
