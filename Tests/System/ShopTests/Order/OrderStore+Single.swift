import ApusSQL

@testable import shop

/// The batched statements for one order.
extension OrderStore {
    /// Returns whether the order was accepted.
    static func insert(_ order: Order, attempt: Attempt?, in connection: any SQLConnection) throws -> Bool {
        try accept([NewOrder(order: order, attempt: attempt)], in: connection)[0] == nil
    }

    func confirm(_ id: String, at now: Int64) async throws {
        try await database.transaction { try Self.confirm([Ending(id: id, time: now)], in: $0) }
    }
}
