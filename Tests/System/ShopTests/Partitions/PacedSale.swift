import ApusPrimitives
import Foundation
import TestSupport
import Testing

@testable import shop

/// A sale of one product whose buyers order without a break until it is sold out.
///
/// They order large quantities until a goal is reached, and single units after that. So the test decides when the sale ends,
/// whatever the speed of the machine.
final class PacedSale: Sendable {
    private struct Receipt: Decodable, Sendable {
        struct Line: Decodable, Sendable { let quantity: Int }

        let id: String
        let status: String
        let reason: String?
        let lines: [Line]

        var units: Int { lines.reduce(0) { $0 + $1.quantity } }
        var isSoldOut: Bool { reason?.hasPrefix("Not enough") == true }
    }

    private struct Buyer {
        /// The units of the current order, if its card is good.
        var wanted: Int = 0
        var hasOpenOrder: Bool = false
        var confirmed: Int = 0
        var receipts: [Receipt] = []
    }

    private struct State {
        var buyers: [Buyer]
        var goal: Int = 0
        var sold: Int = 0
        var isSoldOut: Bool = false

        /// An upper bound for the units that the shop has sold.
        var demand: Int { buyers.reduce(sold) { $0 + $1.wanted } }
    }

    static let product: String = "sky-notebook"
    private static let unitsPerBuyer: Int = 2_500
    private static let maxQuantity: Int = 400
    /// The slow card keeps sagas open, and limits the rate. The declined one returns reserved units.
    private static let cards: [TestCard] = [.approves, .isSlow, .approves, .isSlow, .declines, .isSlow]

    let stock: Int
    private let customers: [Customer]
    private let state: Locked<State>

    init(to customers: [Customer]) {
        self.customers = customers
        stock = customers.count * Self.unitsPerBuyer
        state = Locked(State(buyers: customers.map { _ in Buyer() }))
    }

    /// Sells while `body` runs, and then sells the rest.
    func run(_ body: @escaping @Sendable () async throws -> Void) async throws {
        try await withThrowingDiscardingTaskGroup { tasks in
            for index in customers.indices { tasks.addTask { try await self.buy(as: index) } }
            tasks.addTask {
                try await body()
                self.sell(upTo: self.stock)
                try await eventually(within: PartitionedShop.timeout) { self.state.withLock { $0.isSoldOut } }
            }
        }
    }

    func sell(upTo goal: Int) { state.withLock { $0.goal = goal } }

    /// Returns when every buyer has had another order confirmed, at a moment when orders are open and units remain.
    func waitForOrders() async throws {
        let before = state.withLock { $0.buyers.map(\.confirmed) }
        try await eventually(within: PartitionedShop.timeout) {
            let now = state.withLock { $0 }
            guard !now.isSoldOut else { throw LiveShop.Failure(description: "the sale has ended too early") }
            return zip(now.buyers, before).allSatisfy { $0.confirmed > $1 }
                && now.buyers.contains(where: \.hasOpenOrder)
        }
    }

    /// Checks that exactly the stock was sold, and that the shop has exactly the acknowledged orders and their mails.
    func check(mailsIn data: String) async throws {
        let end = state.withLock { $0 }
        try #require(end.sold == stock)
        var mails: Set<String> = []
        for (customer, buyer) in zip(customers, end.buyers) {
            let listed = try await customer.orders().map { "\($0.id) \($0.status)" }
            try #require(listed.sorted() == buyer.receipts.map { "\($0.id) \($0.status)" }.sorted())
            mails.formUnion(buyer.receipts.flatMap { ["\($0.id).placed.eml", "\($0.id).\($0.status).eml"] })
        }
        // The comparison below names those that are missing.
        try? await eventually(within: PartitionedShop.timeout) { try Mails.names(in: data).count >= mails.count }
        let difference = try Mails.names(in: data).symmetricDifference(mails)
        try #require(difference == [])
        try await eventually {
            let response = try await Customer.retrying { try await customers[0].get("/products/\(Self.product)") }
            return try response.decode(Product.self).available == 0
        }
    }

    private func buy(as index: Int) async throws {
        for number in index... {
            let card = Self.cards[number % Self.cards.count]
            let (quantity, wasSoldOut) = state.withLock { state in
                let quantity = min(max(1, (state.goal - state.demand) / customers.count), Self.maxQuantity)
                state.buyers[index].wanted = card == .declines ? 0 : quantity
                return (quantity, state.isSoldOut)
            }
            let id = try await place(quantity, card: card, key: "order-\(number)", as: customers[index])
            state.withLock { $0.buyers[index].hasOpenOrder = true }
            let receipt = try await outcome(of: id, as: customers[index])
            let remaining = record(receipt, of: index)
            if receipt.status == "confirmed" {
                try #require(card != .declines, "\(id) was confirmed without a payment")
                try #require(!wasSoldOut, "\(id) was placed after the product was sold out, and was confirmed")
            } else if receipt.isSoldOut {
                try #require(remaining < receipt.units, "at least \(remaining) units remained for \(receipt)")
                if wasSoldOut { return }
            }
        }
    }

    /// Returns a lower bound for the unsold units.
    private func record(_ receipt: Receipt, of index: Int) -> Int {
        state.withLock { state in
            state.buyers[index].wanted = 0
            state.buyers[index].hasOpenOrder = false
            state.buyers[index].receipts.append(receipt)
            if receipt.status == "confirmed" {
                state.buyers[index].confirmed += 1
                state.sold += receipt.units
            }
            if receipt.isSoldOut, receipt.units == 1 { state.isSoldOut = true }
            return stock - state.demand
        }
    }

    private func place(_ quantity: Int, card: TestCard, key: String, as customer: Customer) async throws -> String {
        while true {
            // A cancelled order, or an attempt without a response, leaves units in the cart.
            _ = try await Customer.retrying {
                let removal = try await customer.takeOut(Self.product)
                return removal.status >= 500 ? removal : try await customer.add(Self.product, quantity: quantity)
            }.decode(Customer.Cart.self)
            let response = try await Customer.retrying { try await customer.order(card: card.rawValue, key: key) }
            // A delayed removal can empty the cart.
            if !response.text.contains("empty-cart") { return try response.decode(Customer.Placed.self).id }
        }
    }

    /// An acknowledged order must be found at every moment, also while it moves.
    private func outcome(of id: String, as customer: Customer) async throws -> Receipt {
        let deadline = ContinuousClock.now + PartitionedShop.timeout
        while true {
            let response = try await Customer.retrying { try await customer.get("/orders/\(id)?wait_ms=1000") }
            let receipt = try response.decode(Receipt.self)
            guard receipt.status == "pending" else { return receipt }
            try #require(ContinuousClock.now < deadline, "the order does not end: \(response.text)")
        }
    }
}
