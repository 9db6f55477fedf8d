import ApusPlacement

/// The messages between a borrowing partition and the home. One call covers the products in use, and all claims that lack units.
enum StockExchange {
    /// With no field set, the claim must ask again. As an enum with payloads it would have no protobuf schema.
    struct Verdict: Codable, Sendable {
        /// Whether the grants include the units of all its lines.
        var isLent: Bool = false
        var shortage: StockError.Shortage?
        var unknownProduct: String?
    }

    /// A borrower's part in the `StockVerification` of the home, and in its own.
    struct Verification: Codable, Sendable {
        /// The `round` of the home's last response, or 0.
        let round: Int64
        /// Whether the borrower has reported all its loans since it learned of that round.
        let isLast: Bool
        /// Asks for the page of `Response.loans` after this product.
        let loansAfter: String?
    }

    /// One page of the changes of products that the home has lost.
    struct LostChanges: Codable, Sendable {
        /// The home's `latestRevision`, after which the page begins.
        let revision: Int64
        /// An array of products. A request is not generic.
        let json: String
    }

    /// A borrower's reports and claims. Its method must not be retried, because the home would lend the units again.
    struct Request: Codable, Sendable {
        let borrower: Int
        let reports: [String: StockPool.Report]
        let demands: [StockClaim]
        /// The IDs of claims that no longer wait.
        let cancelled: [String]
        /// The borrower's `StockProduct.storedRevision`.
        let catalogVersion: Int64
        /// The IDs of the claims in the exchanges that have failed since the last response.
        let unanswered: [String]
        /// The reported products of which the borrower wants no share.
        let unshared: [String]
        let verification: Verification
        var lostChanges: LostChanges?
    }

    /// The home's loans and decisions.
    struct Response<Product: StockProduct>: Codable, Sendable {
        let grants: [String: StockPool.Grant]
        /// One for each demand.
        var verdicts: [Verdict]
        /// One page of the changes after the borrower's revision.
        let catalog: [Product]
        /// The products that the borrower has not reported, although a recall, a queue or a verification waits for them.
        let missing: [String]
        /// The home's `StockVerification.round`. When it changes, the borrower reports all its loans again.
        var round: Int64 = 0
        /// A page of the products that the borrower has ever reported, for one that may have forgotten some.
        var loans: [String]?
        /// The home's `StockProduct.latestRevision`, if it is lower than the borrower's revision.
        var latestRevision: Int64?
    }

    /// The maximum numbers of demands and of their lines in one request, which keep it below 1 MiB.
    static let maxDemands: Int = 96
    static let maxLines: Int = 1_000
}
