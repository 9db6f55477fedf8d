/// A supply outside the partitions, such as other sites, from which the home partition gets its own stock.
public protocol StockSource: Sendable {
    /// Returns whether a claim may take units now. Nil stands for any claim.
    func admits(_ claimID: String?) -> Bool

    /// Fetches missing units into the home's table, and returns whether some have arrived or may still arrive.
    func borrow(_ wanted: Int64, of product: String) async throws -> Bool
}
