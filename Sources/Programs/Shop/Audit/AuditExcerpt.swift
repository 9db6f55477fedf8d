import ApusPlacement

/// An excerpt of the services' rows: the stock, or all records of some orders. `AuditReport` adds the excerpts up.
struct AuditExcerpt: Sendable {
    struct Product: Decodable, Sendable, Equatable {
        let id: String
        let initial: Int64
        let available: Int64
        let reserved: Int64
        let sold: Int64
    }

    /// Quantities by product ID.
    typealias Quantities = [String: Int64]

    /// A reservation, whose state is `held`, `committed`, `expired` or `released`.
    typealias Reservation = WorkingRecords.Record
    /// A checkout, whose state is `taken` or `restored`.
    typealias Checkout = WorkingRecords.Record

    struct Charge: Decodable, Sendable, Equatable {
        let orderID: String
        /// `pending`, `approved`, `declined`, `refunded` or `cancelled`.
        let state: String
    }

    struct LedgerEntry: Codable, Sendable, Equatable {
        let orderID: String
        /// Negative for a refund.
        let amount: Int64
        let currency: String
    }

    struct Order: Sendable, Equatable {
        let id: String
        let userID: String
        /// `pending`, `confirmed` or `cancelled`.
        let status: String
        let total: Int64
        let currency: String
        let idempotencyKey: String?
        var lineTotal: Int64
        var quantities: Quantities
        /// Whether it was refunded because the same request was taken twice. It then needs no row in `refunds`.
        var isDuplicate: Bool = false
        /// Whether its reason says that it was refunded.
        var claimsRefund: Bool = false
    }

    struct RefundState: Sendable, Equatable {
        let isOpen: Bool
        /// False if it is open, and no job will complete it.
        var hasJob: Bool = true
        /// False if the units stay sold.
        var restocks: Bool = true
    }

    struct Saga: Sendable, Equatable {
        /// The ID of its order.
        let id: String
        /// `running`, `compensating`, `succeeded`, `compensated`, …
        let phase: String
    }

    var products: [Product] = []
    var reservations: [Reservation] = []
    var charges: [Charge] = []
    var ledger: [LedgerEntry] = []
    var checkouts: [Checkout] = []
    var orders: [Order] = []
    var sagas: [Saga] = []
    /// Keyed by order ID.
    var refunds: [String: RefundState] = [:]
    /// The buyer of each draft (an order that may have taken a cart but does not exist yet), by order ID.
    var drafts: [String: String] = [:]
    var users: Set<String> = []
    /// The findings that arise while the databases are read: damaged files, and faults of the partitions.
    var damages: [Discrepancy] = []
    /// The number of open orders that were left out, or nil if the shop is stopped.
    var ordersLeftOut: Int?
    var reservationsLeftOut: [Reservation] = []
    /// The sold units whose reservations retention has removed.
    var retired: Quantities = [:]
    /// The highest order ID for which retention may have removed a service's record.
    var watermarks: [ShopPart: String] = [:]
    /// The sold units minus `committedUnits` in each partition. Their sum over all excerpts must be zero.
    var soldBalances: [Int: Quantities] = [:]
    var carts: [String] = []
    /// The stock of one partition, by product.
    var pools: [String: StockPool] = [:]
    /// The number of orders in each partition, including open ones. It is empty for a shop without partitions.
    var orderCounts: [Int: Int] = [:]
}

struct Discrepancy: Codable, Sendable, Hashable, CustomStringConvertible {
    /// For example `product nest-box` or `order 01J…`.
    let subject: String
    let text: String

    var description: String { "\(subject): \(text)" }
    /// The ID with which the subject ends.
    var recordID: String { String(subject.split(separator: " ").last ?? "") }
}

extension [Discrepancy] {
    mutating func add(_ subject: String, _ text: String) { append(Discrepancy(subject: subject, text: text)) }
}
