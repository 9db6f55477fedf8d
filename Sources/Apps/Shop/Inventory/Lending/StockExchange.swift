import ApusPlacement

/// The messages between a borrowing partition and the home. One call covers all products, and all orders that lack units.
enum StockExchange {
    /// An order that needs its units from the home.
    struct Demand: Codable, Sendable {
        /// Its position in the queues; nil is behind everybody.
        let orderID: String?
        let lines: [Reservation.Line]
        /// Whether the order joins a queue if it gets nothing.
        let waits: Bool
    }

    /// With no field set, the order must ask again. As an enum with payloads it would have no protobuf schema.
    struct Verdict: Codable, Sendable {
        /// Whether the grants include the units of all its lines.
        var isLent: Bool = false
        var shortage: ReservationOutcome.Shortage?
        var unknownProduct: String?
    }

    struct Request: Codable, Sendable {
        let borrower: Int
        /// By product.
        let reports: [String: StockPool.Report]
        let demands: [Demand]
        /// The IDs of orders that no longer wait.
        let cancelled: [String]
        /// The `catalogVersion` of the last response.
        let catalogVersion: Int?
    }

    struct Response: Codable, Sendable {
        /// By product.
        let grants: [String: StockPool.Grant]
        /// One for each demand.
        var verdicts: [Verdict]
        /// A hash of the names and prices.
        let catalogVersion: Int
        /// Empty if the borrower has this version.
        let catalog: [Product]
    }

    /// The most demands in one request. With 100 lines each, it stays below 1 MiB.
    static let maxDemands: Int = 96
}
