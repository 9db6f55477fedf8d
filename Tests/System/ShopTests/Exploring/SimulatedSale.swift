import ApusPrimitives
import ApusSecurity
import Foundation
import Testing

@testable import ApusTesting
@testable import shop

/// Three buyers on two partitions want the last print, and a merchant then refunds the order that got it.
///
/// One buyer's card is declined, one sends the checkout twice, and one names the total, as the storefront does.
final class SimulatedSale: Sendable {
    private struct Buyer: Sendable {
        let account: SimulatedShop.Account
        let card: TestCard
        var checkouts: Int = 1
        var namesTotal: Bool = false
    }

    private struct Cast: Sendable {
        let shop: SimulatedShop
        let merchant: SimulatedShop.Account
        let buyers: [Buyer]
    }

    /// The state of a buyer's order according to the responses so far.
    private struct Promise: Sendable {
        let id: String
        /// Nil while it is pending.
        var status: Order.Status?
        var isRefunded: Bool = false
    }

    /// A product that is in every cart and never runs out.
    static let plentiful: String = "nest-box"
    private static let scarce: String = "first-light-print"
    private static let total: Int64 = 28_900
    private static let maxSignUps: Int = 32

    private let cast: Locked<Cast?> = Locked(nil)
    /// By the buyer's ID.
    private let promises: Locked<[String: Promise]> = Locked([:])
    private let isAborted: Locked<Bool> = Locked(false)

    @discardableResult
    static func explore(_ options: ExplorationOptions, planting mistake: PlantedMistake? = nil) async throws
        -> ExplorationReport
    {
        let sale: SimulatedSale = SimulatedSale()
        var options: ExplorationOptions = options
        options.partitions = 2
        // The sale chooses the partition of each buyer itself.
        options.faults.removeAll { $0 == .severalPartitions }
        options.setUp = { app in
            let shop: SimulatedShop = SimulatedShop(app: app)
            try await sale.prepare(shop, declinedPartition: mistake?.declinedPartition ?? 2)
            try await mistake?.plant(in: shop)
        }
        return try await Shop.explore(options) { _ in
            try await sale.run()
        } check: { _ in
            try await sale.check()
        }
    }

    private func prepare(_ shop: SimulatedShop, declinedPartition: Int) async throws {
        try await shop.app.set(UserTunable.scryptLog2N, to: 10)
        try await shop.app.set(UserTunable.scryptP, to: 1)
        let merchant: SimulatedShop.Account = try await shop.signUp("merchant")
        let now: Int64 = WallClock.system.milliseconds
        _ = try await UserStore(database: shop.app.databases(of: ShopPart.user.rawValue)[0])
            .update(merchant.id) { $0.setMerchant(true, now: now) }
        try await shop.post("/admin/products/\(Self.scarce)/stock", #"{"set": 1}"#, as: merchant)

        let map: PartitionMap = try await shop.withSnapshot { $0.map }
        var accounts: [SimulatedShop.Account] = []
        // The second partition has to borrow the print from the first.
        let partitions: [Int] = [declinedPartition, 1, 2]
        for number in 1...Self.maxSignUps where accounts.count < partitions.count {
            let account: SimulatedShop.Account = try await shop.signUp("buyer\(number)")
            guard map.partition(of: account.id) == partitions[accounts.count] else { continue }
            try await shop.post("/cart", Self.line(Self.plentiful), as: account)
            accounts.append(account)
        }
        try #require(accounts.count == partitions.count)
        let buyers: [Buyer] = [
            Buyer(account: accounts[0], card: .declines), Buyer(account: accounts[1], card: .approves, checkouts: 2),
            Buyer(account: accounts[2], card: .approves, namesTotal: true),
        ]
        cast.withLock { $0 = Cast(shop: shop, merchant: merchant, buyers: buyers) }
    }

    // MARK: The scenario

    private func run() async throws {
        let cast: Cast = try #require(cast.withLock { $0 })
        // The buyer whose card is declined has a head start, so that the others need the compensation.
        try await unlessLoggedOut(of: cast.shop) { try await order(as: cast.buyers[0], in: cast.shop) }
        try await withThrowingDiscardingTaskGroup { tasks in
            for (index, buyer) in cast.buyers.enumerated() {
                tasks.addTask { [self] in
                    try await unlessLoggedOut(of: cast.shop) {
                        if index > 0 { try await order(as: buyer, in: cast.shop) }
                        try await waitForOrder(of: buyer, in: cast.shop)
                    }
                }
            }
        }
        let sold: [(key: String, value: Promise)] = promises.withLock {
            $0.filter { $1.status == .confirmed }.map(\.self)
        }
        #expect(sold.count <= 1, "the print was sold twice")
        // An order may run out of time, or the card's token may expire.
        if !cast.shop.app.world.faults.hasHappened { #expect(sold.count == 1, "nobody got the print") }
        guard let (buyer, promise) = sold.first else { return }
        try await unlessLoggedOut(of: cast.shop) {
            try await cast.shop.post("/admin/orders/\(promise.id)/refund", as: cast.merchant)
            promises.withLock { $0[buyer]?.isRefunded = true }
        }
    }

    private func order(as buyer: Buyer, in shop: SimulatedShop) async throws {
        try await shop.post("/cart", Self.line(Self.scarce), key: "add", as: buyer.account)
        let condition: String = buyer.namesTotal ? #", "expected_total": \#(Self.total)"# : ""
        let body: String = #"{"card_number": "\#(buyer.card.rawValue)"\#(condition)}"#
        try await withThrowingDiscardingTaskGroup { tasks in
            for _ in 0..<buyer.checkouts {
                tasks.addTask { [self] in
                    let placed: Customer.Placed =
                        try await shop.post("/orders", body, key: "order", as: buyer.account).decode()
                    let earlier: Promise? = promises.withLock {
                        $0.updateValue(Promise(id: placed.id), forKey: buyer.account.id)
                    }
                    #expect(earlier == nil || earlier?.id == placed.id, "one checkout has made two orders")
                }
            }
        }
    }

    private func waitForOrder(of buyer: Buyer, in shop: SimulatedShop) async throws {
        while let promise = promises.withLock({ $0[buyer.account.id] }), promise.status == nil {
            let order: OrderAPI.OrderResponse =
                try await shop.get("/orders/\(promise.id)?wait_ms=8000", as: buyer.account).decode()
            if order.status != .pending { promises.withLock { $0[buyer.account.id]?.status = order.status } }
        }
    }

    /// A process whose clock is an hour off rejects valid tokens. The user then leaves, without the outcome of a request.
    private func unlessLoggedOut(of shop: SimulatedShop, _ body: () async throws -> Void) async throws {
        do {
            try await body()
        } catch let problem as Problem
            where problem.status == 401 && shop.app.world.processes.contains(where: { $0.clockShift != 0 })
        {
            isAborted.withLock { $0 = true }
        }
    }

    private static func line(_ product: String) -> String { #"{"product_id": "\#(product)", "quantity": 1}"# }

    // MARK: The check

    private func check() async throws {
        let cast: Cast = try #require(cast.withLock { $0 })
        let excerpt: AuditExcerpt = try await cast.shop.withSnapshot { snapshot in
            let audit: ShopAudit = try await ShopAudit([snapshot], pageSize: 1_000)
            if let finding = audit.reports[0].findings.listed.first { Issue.record("the audit finds: \(finding)") }
            return try await snapshot.records(in: AuditRange())
        }
        let isAborted: Bool = isAborted.withLock { $0 }
        var mails: [String] = []
        for buyer in cast.buyers {
            let orders: [AuditExcerpt.Order] = excerpt.orders.filter { $0.userID == buyer.account.id }
            let promise: Promise? = promises.withLock { $0[buyer.account.id] }
            try #require(orders.count <= 1, "one checkout has made two orders")
            if promise != nil || !isAborted {
                #expect(orders.first?.id == promise?.id, "an accepted order is missing")
            }
            guard let order = orders.first else { continue }
            #expect(order.quantities == [Self.plentiful: 1, Self.scarce: 1], "the order is not what the buyer chose")
            // The audit checks only the balance, which a refund of a wrong charge restores.
            let charges: [Int64] = excerpt.ledger.filter { $0.orderID == order.id && $0.amount > 0 }.map(\.amount)
            #expect(charges.isEmpty || charges == [Self.total], "the buyer was charged another amount")
            let isRefunded: Bool = excerpt.isRefunded(order)
            let outcome: String = isRefunded ? Order.Status.confirmed.rawValue : order.status
            if let status = promise?.status { #expect(outcome == status.rawValue, "the buyer saw another status") }
            if promise?.isRefunded == true || !isAborted { #expect(isRefunded == promise?.isRefunded) }
            if buyer.card == .declines {
                #expect(outcome == Order.Status.cancelled.rawValue)
                let isDeclined: Bool = excerpt.charges.contains { $0.orderID == order.id && $0.state == "declined" }
                if !cast.shop.app.world.faults.hasHappened {
                    #expect(isDeclined, "the order has ended before its charge")
                }
            }
            mails += (["placed", outcome] + (isRefunded ? ["refunded"] : [])).map { "Your order \(order.id) was \($0)" }
        }
        let sent: [String] = cast.shop.app.mails.map(\.subject)
        #expect(sent.sorted() == mails.sorted(), "each event of an order must have one mail")
    }
}
