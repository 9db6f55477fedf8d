import ApusApp

/// The sold units of the reservations that retention has removed from one database.
///
/// In every database, a product's `sold` is the sum of these and of its committed reservations.
enum RetiredStock {
    static let migration = SQLMigration(
        "retired stock", group: "inventory-retention",
        statements: ["CREATE TABLE retired_stock (product_id TEXT PRIMARY KEY, sold BIGINT NOT NULL)"])

    static func read(_ connection: any SQLConnection) throws -> [String: Int64] {
        let query: SQLQuery = "SELECT product_id, sold FROM retired_stock"
        return try AuditExcerpt.Quantities(rows: connection.query(query.withoutResultLimit))
    }

    fileprivate static func add(_ units: [(String, Int64)], _ connection: any SQLConnection) throws {
        try connection.execute(each: Dictionary(units, uniquingKeysWith: +)) {
            """
            INSERT INTO retired_stock (product_id, sold) VALUES (\($0.key), \($0.value))
            ON CONFLICT (product_id) DO UPDATE SET sold = retired_stock.sold + excluded.sold
            """
        }
    }
}

extension InventoryStore {
    var workingRecords: WorkingRecords {
        WorkingRecords(
            database: database, table: "reservations", linesTable: "reservation_lines", isMoving: isMoving,
            afterRemoval: { records, connection in
                let sold: [WorkingRecords.Record] = records.filter { $0.state == Reservation.State.committed.rawValue }
                try RetiredStock.add(sold.flatMap(\.quantities).map { ($0.key, $0.value) }, connection)
            })
    }

    /// Releases the reservation of a confirmed order. If it was removed, it is first recreated from the order's lines.
    func takeBack(_ lines: [Reservation.Line], of id: String, now: Int64) async throws -> ReservationOutcome {
        try await gate.run(for: id, expecting: .confirmed) { checked in
            try await database.transaction { [table] connection -> ReservationOutcome in
                let (found, generations) = try ReservationRepository.findWithMarks([id], connection)
                if found[0] == nil {
                    guard let generation = generations[id] else { return .noReservation }
                    guard generation == checked else { return .retired(generation: generation) }
                    // The units may be in the total of a partition that the buyer has left, so they arrive as in a move.
                    try table.countMoved(reserved: [], sold: lines, isArrival: true, connection)
                    var repository = try ReservationRepository(of: [], in: table, connection)
                    repository.put(Reservation(orderID: id, state: .committed, lines: lines), isNew: true, now: now)
                    try repository.save()
                }
                let release = ReservationStep(action: .release, orderID: id, now: now)
                return try ReservationStep.run([release], in: table, connection)[0]
            }
        }
    }
}
