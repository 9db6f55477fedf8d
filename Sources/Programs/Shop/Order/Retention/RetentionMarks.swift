import ApusApp

/// The watermark of retention in the database of the cart or the inventory: no record with a greater order ID was removed.
///
/// The table has one row, and after a resharding also those of other partitions. Each removal increases `generation`.
enum RetentionMarks {
    /// A partition that receives orders must know that their records may have been removed.
    static let partitioning = PartitionedTables("retention_marks", id: "order_id", key: .everywhere)

    static func migration(group: String) -> SQLMigration {
        SQLMigration(
            "marks", group: group,
            statements: [
                "CREATE TABLE IF NOT EXISTS retention_marks (order_id TEXT PRIMARY KEY, generation BIGINT NOT NULL)"
            ])
    }

    static func advance(to orderID: String, _ connection: any SQLConnection) throws {
        var mark: String = orderID
        var generation: Int64 = 0
        for row in try connection.query("DELETE FROM retention_marks RETURNING order_id, generation") {
            mark = max(mark, try row.decode(at: 0, as: String.self))
            generation = max(generation, try row.decode(at: 1, as: Int64.self))
        }
        try connection.execute("INSERT INTO retention_marks (order_id, generation) VALUES (\(mark), \(generation + 1))")
    }

    /// Takes the marks out of each order's rows, and returns the generation for the orders whose record may have been removed.
    ///
    /// To save a statement, the query for a record also selects the marks from its ID on, as rows that begin with
    /// `NULL, generation`.
    static func extract(from found: inout [[SQLRow]], of orderIDs: [String]) throws -> [String: Int64] {
        func isMark(_ row: SQLRow) -> Bool { row.values[0] == .null && row.values[1] != .null }
        var generations: [String: Int64] = [:]
        for index in found.indices where found[index].contains(where: isMark) {
            if found[index].allSatisfy(isMark) {
                generations[orderIDs[index]] = try found[index].map { try $0.decode(at: 1, as: Int64.self) }.max()
            }
            found[index].removeAll(where: isMark)
        }
        return generations
    }
}
