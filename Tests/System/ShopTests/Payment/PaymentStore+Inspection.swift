import ApusSQL

@testable import shop

extension PaymentStore {
    /// The sum of the ledger, or of one order's entries.
    func balance(of orderID: String? = nil) async throws -> Money {
        let condition: SQLQuery = orderID.map { "WHERE order_id = \($0)" } ?? ""
        return try await Money.sum(of: database.query("SELECT amount FROM ledger \(condition)", as: Money.self))
    }

    func charge(orderID: String) async throws -> Charge? {
        try await database.read { try ChargeRepository($0).find([orderID])[0] }
    }
}
