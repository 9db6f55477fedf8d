import Testing

@testable import shop

/// Each test corrupts one thing in the consistent records of one confirmed and one cancelled order.
struct AuditExcerptTests {
    private func makeExcerpt() -> AuditExcerpt {
        AuditExcerpt(
            products: [.init(id: "mug", initial: 10, available: 8, reserved: 0, sold: 2)],
            reservations: [
                .init(orderID: "A", state: "committed", quantities: ["mug": 2]),
                .init(orderID: "B", state: "released", quantities: ["mug": 1]),
            ],
            charges: [.init(orderID: "A", state: "approved"), .init(orderID: "B", state: "refunded")],
            ledger: [
                .init(orderID: "A", amount: 300, currency: "EUR"), .init(orderID: "B", amount: 150, currency: "EUR"),
                .init(orderID: "B", amount: -150, currency: "EUR"),
            ],
            checkouts: [
                .init(orderID: "A", state: "taken", userID: "ada", quantities: ["mug": 2]),
                .init(orderID: "B", state: "restored", userID: "ada", quantities: ["mug": 1]),
            ],
            orders: [order("A", "confirmed", units: 2), order("B", "cancelled", units: 1)],
            sagas: [.init(id: "A", phase: "succeeded"), .init(id: "B", phase: "compensated")], users: ["ada"])
    }

    private func order(
        _ id: String, _ status: String, units: Int64, user: String = "ada", key: String? = nil, lineTotal: Int64? = nil
    ) -> AuditExcerpt.Order {
        AuditExcerpt.Order(
            id: id, userID: user, status: status, total: units * 150, currency: "EUR",
            idempotencyKey: key ?? "key-\(id)",
            lineTotal: lineTotal ?? units * 150, quantities: ["mug": units])
    }

    private func findings(_ spoil: (inout AuditExcerpt) -> Void) -> [String] {
        var excerpt = makeExcerpt()
        spoil(&excerpt)
        return excerpt.discrepancies().map(\.description)
    }

    @Test func `consistent records have no findings`() {
        #expect(findings { _ in } == [])
    }

    @Test func `missing stock is found`() {
        let found = findings { $0.products[0] = .init(id: "mug", initial: 11, available: 8, reserved: 0, sold: 2) }
        #expect(found == ["product mug: initial stock is 11, available + reserved + sold is 10"])
    }

    @Test func `stock that was sold without an order is found`() {
        let found = findings { $0.products[0] = .init(id: "mug", initial: 10, available: 7, reserved: 0, sold: 3) }
        #expect(found.contains("product mug: sold is 3, the sum of confirmed orders is 2"))
    }

    @Test func `the sale of an unknown product is found`() {
        #expect(findings { $0.products = [] } == ["product mug: was sold, but is unknown to the inventory"])
    }

    @Test func `a reservation without an order is found`() {
        let found = findings {
            $0.reservations.append(.init(orderID: "X", state: "held", quantities: ["mug": 1]))
            $0.products[0] = .init(id: "mug", initial: 10, available: 7, reserved: 1, sold: 2)
        }
        #expect(found == ["reservation X: has no order"])
    }

    @Test func aReservationHeldForAnOrderThatEnded() {
        let found = findings {
            $0.reservations[1] = .init(orderID: "B", state: "held", quantities: ["mug": 1])
            $0.products[0] = .init(id: "mug", initial: 10, available: 7, reserved: 1, sold: 2)
        }
        #expect(found == ["reservation B: holds stock for an order that is cancelled"])
    }

    @Test func aConfirmedOrderWithoutGoods() {
        let found = findings { $0.reservations.removeFirst() }
        #expect(found.contains("order A: is confirmed, but no stock was sold for it"))
    }

    @Test func `a pending order is found`() {
        let found = findings {
            $0.orders[1] = order("B", "pending", units: 1)
            $0.sagas[1] = .init(id: "B", phase: "running")
        }
        #expect(found == ["order B: is still pending", "saga B: is unfinished (running)"])
    }

    @Test func `a saga whose outcome differs from its order is found`() {
        let found = findings { $0.sagas[1] = .init(id: "B", phase: "succeeded") }
        #expect(found == ["saga B: succeeded, but its order is cancelled"])
    }

    @Test func `a pending order without a saga is found`() {
        let found = findings {
            $0.orders[1] = order("B", "pending", units: 1)
            $0.sagas.removeLast()
        }
        #expect(found == ["order B: is still pending", "order B: is pending, but has no saga"])
    }

    @Test func theSagaOfAnOldOrderMayBeGone() {
        #expect(findings { $0.sagas = [] } == [])
    }

    @Test func moneyKeptForACancelledOrder() {
        let found = findings { $0.ledger.removeLast() }
        #expect(
            found == [
                "order B: is cancelled: its balance should be 0.00 EUR and is 1.50 EUR",
                "money: the balance is 4.50 EUR, the total of the confirmed orders is 3.00 EUR",
            ])
    }

    @Test func errorsThatCancelOutInTheSumAreStillFound() {
        let found = findings {
            $0.ledger[0] = .init(orderID: "A", amount: 150, currency: "EUR")
            $0.ledger.removeLast()
        }
        #expect(
            found == [
                "order A: is confirmed: its balance should be 3.00 EUR and is 1.50 EUR",
                "order B: is cancelled: its balance should be 0.00 EUR and is 1.50 EUR",
            ])
    }

    @Test func `a ledger entry without an order is found`() {
        let found = findings { $0.ledger.append(.init(orderID: "X", amount: 5, currency: "EUR")) }
        #expect(found.first == "charge X: moved 0.05 EUR for an order that does not exist")
    }

    @Test func aChargeThatStillWaitsForTheBank() {
        let found = findings { $0.charges[1] = .init(orderID: "B", state: "pending") }
        #expect(found == ["charge B: is waiting for the bank, but its order is cancelled"])
    }

    @Test func oneKeyWithTwoOrders() {
        let found = findings { $0.orders[1] = order("B", "cancelled", units: 1, key: "key-A") }
        #expect(found == ["order B: has the same Idempotency-Key 'key-A' as order A"])
    }

    @Test func theSameKeyOfTwoUsersIsTwoKeys() {
        let found = findings {
            $0.orders[1] = order("B", "cancelled", units: 1, user: "bob", key: "key-A")
            $0.checkouts[1] = .init(orderID: "B", state: "restored", userID: "bob", quantities: ["mug": 1])
            $0.users.insert("bob")
        }
        #expect(found == [])
    }

    @Test func `a cart that was not restored is found`() {
        let found = findings {
            $0.checkouts[1] = .init(orderID: "B", state: "taken", userID: "ada", quantities: ["mug": 1])
        }
        #expect(found == ["checkout B: was not undone, but its order is cancelled"])
    }

    @Test func `an order that differs from its cart is found`() {
        let found = findings {
            $0.checkouts[0] = .init(orderID: "A", state: "taken", userID: "ada", quantities: ["mug": 3])
        }
        #expect(found == ["checkout A: has other lines than its order"])
    }

    @Test func linesThatDoNotAddUp() {
        let found = findings { $0.orders[0] = order("A", "confirmed", units: 2, lineTotal: 299) }
        #expect(found == ["order A: its total is 3.00 EUR, but its lines add up to 2.99 EUR"])
    }

    @Test func `an order of an unknown user is found`() {
        #expect(findings { $0.users = [] }.contains("order A: belongs to user ada, who does not exist"))
    }

    /// Returns the records with order A refunded up to the given step.
    private func refunded(money: Bool, stock: Bool, isOpen: Bool) -> AuditExcerpt {
        var excerpt = makeExcerpt()
        excerpt.refunds["A"] = .init(isOpen: isOpen)
        if money {
            excerpt.charges[0] = .init(orderID: "A", state: "refunded")
            excerpt.ledger.append(.init(orderID: "A", amount: -300, currency: "EUR"))
        }
        if stock {
            excerpt.reservations[0] = .init(orderID: "A", state: "released", quantities: ["mug": 2])
            excerpt.products[0] = .init(id: "mug", initial: 10, available: 10, reserved: 0, sold: 0)
        }
        if !isOpen { excerpt.orders[0] = order("A", "cancelled", units: 2) }
        return excerpt
    }

    @Test(arguments: 0...3) func `a refund is consistent at every step, and is counted`(step: Int) {
        let report = refunded(money: step > 0, stock: step > 1, isOpen: step < 3).report
        #expect(report.findings.listed == [])
        #expect([report.openRefunds, report.doneRefunds] == (step < 3 ? [1, 0] : [0, 1]))
        #expect(report.text.contains("Refunds"))
    }

    @Test(arguments: [true, false]) func `a refund without a restock must leave its units sold`(isOpen: Bool) {
        for isReleased in [false, true] {
            var excerpt = refunded(money: true, stock: isReleased, isOpen: isOpen)
            excerpt.refunds["A"]?.restocks = false
            #expect(excerpt.discrepancies().isEmpty == !isReleased, "\(excerpt.discrepancies())")
        }
    }

    @Test func `a refund that kept the money or the stock is found`() {
        let money = findings { $0 = refunded(money: false, stock: true, isOpen: false) }
        #expect(money.contains("order A: is cancelled: its balance should be 0.00 EUR and is 3.00 EUR"))
        let stock = findings { $0 = refunded(money: true, stock: false, isOpen: false) }
        #expect(stock.contains("reservation A: has sold stock, but its order is cancelled"))
    }

    @Test(arguments: [true, false]) func `money returned without a refund is found`(isConfirmed: Bool) {
        var excerpt = refunded(money: true, stock: true, isOpen: isConfirmed)
        excerpt.refunds = [:]
        #expect(excerpt.discrepancies().map(\.subject).contains(isConfirmed ? "order A" : "saga A"))
    }

    @Test func `a refund must agree with its order, and have a job`() {
        #expect(
            findings { $0.refunds["A"] = .init(isOpen: true, hasJob: false) } == [
                "refund A: is open, but has no job"
            ])
        #expect(
            findings { $0.refunds["A"] = .init(isOpen: false) } == [
                "refund A: is done, but its order is confirmed"
            ])
        #expect(findings { $0.refunds["X"] = .init(isOpen: false) } == ["refund X: has no order"])
    }

    @Test func `a free order needs no charge`() {
        let found = findings {
            $0.orders[0] = AuditExcerpt.Order(
                id: "A", userID: "ada", status: "confirmed", total: 0, currency: "EUR", idempotencyKey: nil,
                lineTotal: 0,
                quantities: ["mug": 2])
            $0.charges.removeFirst()
            $0.ledger.removeFirst()
        }
        #expect(found == [])
    }

    @Test func `retention is consistent at every step, and hides no breach`() {
        var excerpt = makeExcerpt()
        excerpt.sagas = []
        excerpt.reservations = []
        excerpt.retired = ["mug": 2]
        excerpt.watermarks[.inventory] = "B"
        #expect(excerpt.discrepancies() == [])
        excerpt.checkouts = []
        #expect(excerpt.discrepancies().map(\.text) == ["is confirmed, but no cart was taken for it"])
        excerpt.watermarks[.cart] = "B"
        #expect(excerpt.discrepancies() == [])

        let breaches: [(inout AuditExcerpt) -> Void] = [
            { $0.retired["mug"] = 1 }, { $0.orders[0].quantities["mug"] = 1 }, { $0.orders.removeFirst() },
            { $0.orders[1].claimsRefund = true },
            { $0.orders[0] = order("A", "cancelled", units: 2) }, { $0.watermarks[.inventory] = "0" },
            { $0.sagas = [.init(id: "A", phase: "succeeded")] },
        ]
        for (index, plant) in breaches.enumerated() {
            var spoiled = excerpt
            plant(&spoiled)
            #expect(spoiled.discrepancies() != [], "breach \(index)")
        }
    }

    @Test func `findings beyond the limit are only counted`() {
        var list = FindingList()
        for first in [3000, 1000, 2000] {
            list.add((first..<first + 900).map { Discrepancy(subject: "order \($0)", text: "") }, to: .orders)
        }
        #expect(list.total == 2700)
        #expect(list.listed.count == FindingList.maxListed)
        #expect(list.listed.last?.subject == "order 2099")
    }

    @Test func theReportShowsStockAndMoney() {
        let lines = makeExcerpt().report.text.split(separator: "\n").map {
            $0.split(separator: " ").joined(separator: " ")
        }
        #expect(lines.contains("mug 10 8 0 2 2"))
        #expect(lines.contains("charged 4.50 EUR"))
        #expect(lines.contains("balance 3.00 EUR"))
        #expect(lines.contains("confirmed orders 3.00 EUR"))
    }
}
