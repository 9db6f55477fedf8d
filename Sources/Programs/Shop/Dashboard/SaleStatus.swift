import ApusApp

/// The response of `GET /internal/sale`. The figures of a service that did not respond are absent.
struct SaleStatus: Codable, Sendable {
    struct Orders: Codable, Sendable {
        let open: Int
        let limit: Int
        /// The queue position that a new order would get.
        let next: QueueEstimate.Place?
        /// Orders that ended in the last second.
        let perSecond: Int
        let audit: LiveAuditor.Status
        /// True if the figures of a partition are missing, and otherwise nil.
        var partial: Bool?

        enum CodingKeys: String, CodingKey {
            case open, limit, next, audit, partial
            case perSecond = "ended_per_second"
        }
    }

    let orders: Orders?
    let stock: [InventoryAPI.Stock]?
}

extension SaleStatus {
    private static let timeout = Duration.seconds(2)

    init(asking overview: OrderOverview) async {
        let deadline = Deadline(after: Self.timeout, from: TimeSource.continuous.now())
        async let orders = deadline.run { try await overview.sale() }
        async let stock = deadline.run { try await overview.inventory.call(InventoryRPC.stock) }
        self.init(orders: try? await orders, stock: try? await stock)
    }
}
