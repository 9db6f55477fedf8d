import ApusPlacement

/// What the services of a shop have written down, side by side, to see whether they agree.
struct Books: Sendable {
    struct Product: Sendable, Equatable {
        let id: String
        let initial: Int64
        let available: Int64
        let reserved: Int64
        let sold: Int64
    }

    /// Products and quantities; a product is at most once in it.
    typealias Quantities = [String: Int64]

    struct Reservation: Codable, Sendable, Equatable {
        let orderID: String
        /// `held`, `committed`, `expired` or `released`.
        let state: String
        var quantities: Quantities
    }

    struct Charge: Sendable, Equatable {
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

    struct Checkout: Sendable, Equatable {
        let orderID: String
        let userID: String
        /// `taken` or `restored`.
        let state: String
        let quantities: Quantities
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
        /// It was confirmed and then refunded, because another site had taken the same request.
        var isDuplicate = false
    }

    struct Saga: Sendable, Equatable {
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
    /// The buyers of the orders that may have taken a cart and do not exist yet, by the ID of the order.
    var drafts: [String: String] = [:]
    var users: Set<String> = []
    /// The findings that arise while the databases are read: damaged files, and faults of the partitions.
    var damages: [Discrepancy] = []
    /// How many were being processed, in a shop that is running.
    var ordersLeftOut: Int?
    /// Nil for a shop on its own.
    var site: SiteBooks?
    /// The buyers who have a cart.
    var carts: [String] = []
    /// The stock of one partition, by product.
    var pools: [String: StockPool] = [:]
    /// The number of orders in each partition, including open ones. It is empty for a shop without partitions.
    var orderCounts: [Int: Int] = [:]
}

/// A place where two books, or a book and its own sum, disagree.
struct Discrepancy: Codable, Sendable, Hashable, CustomStringConvertible {
    /// `product nest-box`, `order 01J…`: what it is about.
    let subject: String
    let text: String

    var description: String { "\(subject): \(text)" }
}
