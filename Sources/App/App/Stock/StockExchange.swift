import ApusPlacement

/// The messages between a borrowing partition and the home. One call covers all products, and all claims that lack units.
public enum StockExchange {
    /// With no field set, the claim must ask again. As an enum with payloads it would have no protobuf schema.
    struct Verdict: Codable, Sendable {
        /// Whether the grants include the units of all its lines.
        var isLent: Bool = false
        var shortage: StockError.Shortage?
        var unknownProduct: String?
    }

    /// A borrower's reports and claims. Its method must not be retried, because the home would lend the units again.
    public struct Request: Codable, Sendable {
        let borrower: Int
        /// By product.
        let reports: [String: StockPool.Report]
        let demands: [StockClaim]
        /// The IDs of claims that no longer wait.
        let cancelled: [String]
        /// The `catalogVersion` of the last response.
        let catalogVersion: Int?
        /// The IDs of the claims in the exchanges that have failed since the last response.
        let unanswered: [String]
    }

    /// The home's loans and decisions.
    public struct Response<Product: StockProduct>: Codable, Sendable {
        /// By product.
        let grants: [String: StockPool.Grant]
        /// One for each demand.
        var verdicts: [Verdict]
        /// A hash of the catalog.
        let catalogVersion: Int
        /// Empty if the borrower has this version.
        let catalog: [Product]
    }

    /// The most demands in one request. With 100 lines each, it stays below 1 MiB.
    static let maxDemands: Int = 96
}
