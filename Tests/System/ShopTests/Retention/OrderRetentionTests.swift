import ApusApp
import ApusSQL
import TestTiers
import Testing

@testable import ApusStock
@testable import shop

@Suite struct OrderRetentionTests {
    @Test func `the period is off by default, and ranges from seconds to years`() throws {
        func period(_ text: String) throws -> Duration? {
            try ShopSettings(AppVariables(["SHOP_RETENTION": text])).retention
        }
        let expected: [Duration?] = [nil, .seconds(1), .seconds(2_592_000), .seconds(63_072_000)]
        #expect(try ["", "1s", "30d", "2y"].map(period) == expected)
        for text in ["0", "30", "-1d", "500ms", "999999999999y"] {
            #expect(throws: AppError.self) { try period(text) }
        }
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `an interrupted removal is completed, and late calls change nothing`(engine: StoreEngine) async throws {
        let shop = try await RetainingShop(engine)
        let id = try await shop.sell()
        try await shop.pass(after: 59)
        try await shop.pass(expiresSagas: false)
        #expect(try await shop.counts() == [1, 1, 1])
        await #expect(throws: Problem.self) { try await shop.pass(isInventoryDown: true) }
        #expect(try await shop.counts() == [0, 1, 0])
        try await shop.pass()

        let calls: [() async throws -> Void] = [
            { try await shop.inventory.reserve(RetainingShop.lines, for: id) },
            { try await shop.inventory.commit(id) }, { try await shop.inventory.release(id) },
            { try await shop.carts.checkOut(RetainingShop.checkout(id, version: 2)) },
            { try await shop.carts.restore(RetainingShop.checkout(id)) },
        ]
        for call in calls { await #expect(throws: RetentionGate.orderEnded) { try await call() } }
        #expect(try await shop.counts() == [0, 0, 0])
        #expect(try await shop.sold() == 2)
    }

    @Test func `a stuck order, and one after the clock was set back, are sold below the watermark`() async throws {
        let shop = try await RetainingShop(.sqlite)
        let stuck = try await shop.accept()
        try await shop.carts.checkOut(RetainingShop.checkout(stuck))
        try await shop.sell()
        try await shop.pass()
        #expect(try await shop.counts() == [1, 0, 1])
        try await shop.sell(stuck)
        shop.clock.advance(seconds: -3600)
        try await shop.sell()
        try await shop.pass(after: 7200)
        #expect(try await shop.counts() == [0, 0, 0])
        #expect(try await shop.sold() == 6)
    }

    @Test func `a late call is rejected if the records are removed after the order was seen open`() async throws {
        let shop = try await RetainingShop(.sqlite)
        let id = try await shop.accept()
        try await shop.sell()
        try await shop.pass()
        let gate = RetentionGate { id in
            guard try await shop.orders.status(of: id) == .pending else { return .confirmed }
            try await shop.sell(id)
            try await shop.pass()
            return .pending
        }
        let late = InventoryService(database: shop.inventory.store.database, gate: gate)
        await #expect(throws: RetentionGate.orderEnded) {
            try await late.reserve(RetainingShop.lines, for: id)
        }
    }

    @Test func `records that disagree stay, and do not hold up later pages`() async throws {
        let shop = try await RetainingShop(.sqlite)
        let changed = try await shop.sell()
        let lost = try await shop.sell()
        let overpaid = try await shop.sell()
        try await shop.sell()
        try await shop.inventory.store.database.transaction { connection in
            try connection.execute("UPDATE reservation_lines SET quantity = 3 WHERE order_id = \(changed)")
            try connection.execute("DELETE FROM reservations WHERE order_id = \(lost)")
            try connection.execute(each: (0..<WorkingRecords.maxLines).map { "00\($0)" }) {
                "INSERT INTO reservations VALUES (\($0), 'released', 1, NULL, 0)"
            }
        }
        try await shop.pass(ledger: [.init(orderID: overpaid, amount: 1, currency: "EUR")])
        #expect(try await shop.counts() == [0, 2 + WorkingRecords.maxLines, 3])
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier, [false, true])
    func `a refund returns the units once`(engine: StoreEngine, isRemoved: Bool) async throws {
        let shop = try await RetainingShop(engine)
        let id = try await shop.sell()
        try await shop.sell()
        if isRemoved { try await shop.pass() }
        func takeBack() async throws {
            try await shop.inventory.takeBack(RetainingShop.lines, of: id)
            #expect(try await shop.sold() == 2)
        }
        try await shop.orders.database.execute(
            "INSERT INTO refunds (order_id, reason, requested_by, requested_at) VALUES (\(id), '', '', 0)")
        try await shop.pass()
        #expect(try await shop.counts() == (isRemoved ? [0, 0, 0] : [0, 1, 1]))
        try await takeBack()
        try await shop.pass()
        try await takeBack()
        try await shop.orders.database.execute("UPDATE orders SET status = 'cancelled' WHERE id = \(id)")
        try await shop.orders.database.execute("UPDATE refunds SET ended_at = 0")
        try await shop.pass()
        try await takeBack()
        #expect(try await shop.counts() == [0, 0, 0])
    }

    @Test func `the records of a refund without a restock are removed, and its units stay sold`() async throws {
        let shop = try await RetainingShop(.sqlite)
        let id = try await shop.sell()
        try await shop.orders.database.execute(
            "INSERT INTO refunds (order_id, requested_by, requested_at, ended_at, restock) VALUES (\(id), '', 0, 0, 0)")
        try await shop.orders.database.execute("UPDATE orders SET status = 'cancelled'")
        try await shop.pass()
        #expect(try await shop.counts() == [0, 0, 0])
        #expect(try await shop.sold() == 2)
    }

    @Test func `a refund returns units whose reservation another partition has removed`() async throws {
        try await LendingInventories.run(stock: 10) { shop in
            #expect(try await shop.reserve("a", at: 2, units: 3) == .held)
            try await shop.commit("a", at: 2)
            let records = shop[2].store.workingRecords
            #expect(try await records.remove(records.page(.init(after: "", before: "b")).records) == 1)
            #expect(try await shop.audit() == [7, 0, 3])

            let target = InventoryService(
                database: shop[3].store.database, borrower: shop[3].stock.borrower,
                gate: RetentionGate { _ in .confirmed })
            // A move copies the mark.
            try await target.store.database.transaction { try RetentionMarks.advance(to: "a", $0) }
            let lines = InventoryServiceTests.lines([(LendingInventories.product, 3)])
            for _ in 0..<2 { try await target.takeBack(lines, of: "a") }
            #expect(try await shop.audit() == [10, 0, 0])
        }
    }
}
