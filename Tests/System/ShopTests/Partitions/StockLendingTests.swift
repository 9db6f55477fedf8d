import ApusPlacement
import ApusPrimitives
import ApusRPC
import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import ApusStock
@testable import shop

struct StockLendingTests {
    private let product: String = LendingInventories.product

    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `plentiful stock is sold locally, and restocking and prices cover all partitions`(engine: StoreEngine)
        async throws
    {
        try await LendingInventories.run(on: engine, stock: 6_000) { shop in
            for order in 0..<20 { try #require(try await shop.reserve("o\(order)", at: 2) == .held) }
            #expect(shop.requests.withLock { $0.flatMap(\.demands).count } == 0)
            try await shop[1].editor.apply([ProductChange(id: product, price: 7)])
            #expect(try await shop.audit() == [5_980, 20, 0])
            #expect(try await shop[3].product(product).price.minorUnits == 7)
            #expect(try await shop[1].product(product).available == 5_980)
            #expect(try await shop[1].counters().first { $0.id == product }?.reserved == 20)
            #expect(try await shop[1].restock(.init(productID: product, available: 3)).available == 3)
            #expect(try await shop.audit() == [3, 20, 0])
        }
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `a flash sale sells exactly the stock`(engine: StoreEngine) async throws {
        try await LendingInventories.run(on: engine, stock: 60) { shop in
            try await withThrowingDiscardingTaskGroup { tasks in
                for index in 100..<160 {
                    tasks.addTask {
                        let number = index % 3 + 1
                        var result = TryResult.unconfirmed
                        try await eventually {
                            result = try await shop.reserve(
                                "o\(index)", at: number, units: 2, with: [("enamel-mug", 1)])
                            if result == .held || result == .soldOut { return true }
                            try await shop.sync()
                            return false
                        }
                        guard result == .held, index % 5 != 0 else {
                            return try await shop.release("o\(index)", at: number)
                        }
                        try await shop.commit("o\(index)", at: number)
                    }
                }
            }
            #expect(try await shop.audit() == [0, 0, 60])
        }
    }

    @Test func `the last unit goes to the earliest order of any partition that still waits`() async throws {
        try await LendingInventories.run(stock: 1) { shop in
            #expect(try await shop.reserve("A", at: 2) == .held)
            #expect(try await shop.reserve("B", at: 3) == .queued(1))
            #expect(try await shop.reserve("C", at: 1) == .queued(2))
            try await shop.release("A", at: 2)
            #expect(try await shop.reserve("D", at: 2) == .queued(3))
            try await shop.release("B", at: 3)
            try await shop.sync()
            shop.clock.advance(seconds: 16)
            #expect(try await shop.reserve("D", at: 2) == .queued(2))
            try await shop[1].stock.lender?.dropAbsentClaims(now: shop.clock.milliseconds)
            #expect(try await shop.reserve("D", at: 2) == .held)
            try await shop.commit("D", at: 2)
            #expect(try await shop.audit() == [0, 0, 1])
            #expect(try await shop.reserve("E", at: 3) == .soldOut)
        }
    }

    @Test func `a repeated order finds its reservation of the last unit`() async throws {
        try await LendingInventories.run(stock: 1) { shop in
            let results = try await [shop.reserve("A", at: 2), shop.reserve("A", at: 2)]
            #expect(results == [.held, .held])
            #expect(shop.requests.withLock { $0.flatMap(\.demands).count } == 1)
        }
    }

    @Test func `the audit ignores the sample stock of a partition that has never run`() {
        let unused = [product: StockPool(at: 2, available: 150)]
        let stock = PartitionedStock([1: [product: StockPool(at: 1, available: 150)], 2: unused])
        let row = AuditExcerpt.Product(id: product, initial: 150, available: 150, reserved: 0, sold: 0)
        #expect(stock.total(of: row).available == 150)
    }

    @Test func `nothing is sold out while a partition with units is unreachable`() async throws {
        try await LendingInventories.run(stock: 60) { shop in
            shop.conditions.withLock { $0.unreachable = [3] }
            #expect(try await shop.reserve("A", at: 3) == .held)
            #expect(try await shop.reserve("B", at: 3, units: 20) == .unconfirmed)
            #expect(try await shop.reserve("C", at: 2, units: 59) == .queued(1))
            shop.clock.advance(seconds: 100)
            #expect(try await shop.reserve("C", at: 2, units: 59) == .unconfirmed)
            await #expect(throws: Problem.self) { try await shop[1].restock(.init(productID: product, available: 0)) }
            shop.conditions.withLock { $0.unreachable = [] }
            try await eventually {
                try await shop.sync()
                return try await shop.reserve("D", at: 2, units: 59) == .held
            }
            #expect(try await shop.audit() == [0, 60, 0])
        }
    }

    @Test func `units that an order never collects return home`() async throws {
        try await LendingInventories.run(stock: 1) { shop in
            shop.conditions.withLock { $0.losesResponses = true }
            #expect(try await shop.reserve("A", at: 2) == .unconfirmed)
            try await shop.sync()
            #expect(try await shop.reserve("B", at: 1) == .held)
        }
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `a moving reservation counts once, and a removed partition leaves nothing behind`(engine: StoreEngine)
        async throws
    {
        try await LendingInventories.run(on: engine, stock: 60) { shop in
            let tables = InventoryStore.reservations
            #expect(try await shop.reserve("A", at: 2, units: 2) == .held)
            try await shop[1].store.database.transaction { connection in
                try connection.execute("INSERT INTO reservations VALUES ('A', 'held', 1, 1, 0)")
                try connection.execute("INSERT INTO reservation_lines VALUES ('A', \(product), 2)")
                try tables.afterInsert?([.text("A")], connection)
            }
            #expect(try await shop.audit() == [58, 2, 0])
            try await shop.commit("A", at: 1)
            #expect(try await shop.audit() == [58, 0, 2])
            #expect(try await shop.reserve("B", at: 3, units: 59) == .soldOut)
            try await shop[2].store.database.transaction { connection in
                try tables.beforeDelete?([.text("A"), .text("unknown")], connection)
                try connection.execute(each: ["DELETE FROM reservation_lines", "DELETE FROM reservations"])
            }
            shop.conditions.withLock { $0.leaving = [2, 3] }
            #expect(try await shop.audit() == [58, 0, 2])
            #expect(try await shop[1].products(ids: [product], isLocal: true).first?.available == 58)
        }
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier, [true, false])
    func `a home that loses a new product gets it back, and the audit reports its sales until the stock is set`(
        engine: StoreEngine, usesCommand: Bool
    ) async throws {
        try await LendingInventories.run(on: engine, stock: 600) { shop in
            try await shop.losingCommitsOfHome {
                try await shop[1].editor.apply([
                    ProductChange(id: "kite", name: "Kite", price: 5, stock: .set(600)),
                    ProductChange(id: product, price: 7),
                ])
                try await eventually {
                    try await shop.sync()
                    return try await shop[2].products(ids: ["kite"]).first?.available ?? 0 > 0
                }
                try #require(try await shop.reserve("A", at: 2, with: [("kite", 3)]) == .held)
                try await shop.commit("A", at: 2)
            }
            #expect(try await shop.loanFindings().contains { $0.contains("never lent to partition 2") })
            #expect(try await shop.reserve("B", at: 1) == .unconfirmed)
            shop.conditions.withLock { $0.unreachable = [] }
            let finding = "product kite: 3 units are reserved or sold beyond the supply; set the stock to accept that"
            try await eventually {
                try await shop.sync()
                let deficit = try await shop[1].stock.lender?.recall.pools(of: "kite")["kite"]?.deficit
                return try await shop.loanFindings() == [finding] && deficit == 3
            }
            #expect(try await shop[1].product(product).price.minorUnits == 7)
            #expect(try await shop[1].product("kite").available == 0)

            let command = CatalogEditor(database: shop[1].store.database)
            try await (usesCommand ? command : shop[1].editor).apply([ProductChange(id: "kite", stock: .set(2))])
            try await shop[1].editor.pendingStock?.applyAll()
            #expect(try await shop[1].product("kite").available == 2)
            #expect(try await shop.audit() == [599, 0, 1])
            #expect(try await shop.reserve("C", at: 3, with: [("kite", 2)]) == .held)
        }
    }

    @Test func `the audit counts the units of a partition that was given up as available`() async throws {
        try await LendingInventories.run(stock: 600) { shop in
            let database = shop[1].store.database
            let stock = PartitionedStock([1: try await database.read { try InventoryStore.table.pools($0) }])
            let rows = try await database.read { try AuditExcerpt.products(in: $0) }.filter { $0.id == product }
            try #require(rows.allSatisfy { $0.available < 600 })
            #expect(rows.map(stock.total).map { [$0.initial, $0.available] } == [[600, 600]])
        }
    }

    @Test func `the share of a site includes what its partitions have borrowed`() async throws {
        try await LendingInventories.run(stock: 60) { shop in
            let database = shop[1].store.database
            try await database.migrate([StockLedger.migration])
            try await database.transaction {
                try StockLedger(entries: ["a": 60, "a>b": 5]).apply(to: product, at: "a", $0)
            }
            #expect(try await shop.audit() == [55, 0, 0])
        }
    }
}
