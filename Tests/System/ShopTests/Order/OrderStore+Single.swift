import ApusSQL

@testable import shop

/// The batched statements for one order.
extension OrderStore {
    /// Returns whether the order was accepted.
    static func insert(_ order: Order, attempt: Attempt?, in connection: any SQLConnection) throws -> Bool {
        try OrderService.accept([NewOrder(order: order, attempt: attempt)], in: connection)[0] == nil
    }

    func confirm(_ id: String, at now: Int64) async throws {
        try await database.transaction { try OrderService.end([Ending(id: id, status: .confirmed, time: now)], in: $0) }
    }

    func cancel(_ id: String, reason: String, at now: Int64, isUnpaid: Bool = false) async throws {
        let ending = Ending(id: id, status: .cancelled, time: now, reason: reason, isUnpaid: isUnpaid)
        try await database.transaction { try OrderService.end([ending], in: $0) }
    }
}
