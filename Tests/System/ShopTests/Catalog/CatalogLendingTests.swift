import ApusPlacement
import ApusPrimitives
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import ApusStock
@testable import shop

struct CatalogLendingTests {
    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `exchanges cover only the products in use, and the others return home`(engine: StoreEngine) async throws {
        try await LendingInventories.run(on: engine, stock: 600) { shop in
            try await shop[1].editor.apply(ProductChange.samples(600))
            try await eventually { try await shop[2].products(ids: ["p599"]).count == 1 }
            for (order, range) in [("A", 0..<70), ("B", 70..<140)] {
                #expect(try await shop.reserve(order, at: 2, with: range.map { ("p\($0)", 2) }) == .held)
            }
            try await eventually {
                try await shop.sync()
                return shop.requests.withLock { $0.last { $0.borrower == 2 }?.reports.count }
                    == StockWorkingSet.maxShared
            }
            try await shop.commit("B", at: 2)
            try await shop.release("A", at: 2)
            #expect(try await shop.audit() == [599, 0, 1])
            #expect(try await shop[1].products(ids: ["p0"], isLocal: true).first?.available == 600)
            #expect(try await shop[1].editor.product("p70")?.sold == 2)
            #expect(shop.requests.withLock { $0.map(\.reports.count).max() ?? 0 } < 200)
            #expect(try await shop[1].counters().count <= 100)
        }
    }

    @Test(.tags(.engines), arguments: StoreEngine.inTier)
    func `a command sets lent stock exactly, and added units go to the waiting order`(engine: StoreEngine) async throws
    {
        try await LendingInventories.run(on: engine, stock: 600) { shop in
            let id = LendingInventories.product
            let command = CatalogEditor(database: shop[1].store.database)
            #expect(try await shop.reserve("A", at: 2, units: 5) == .held)
            try await command.apply([ProductChange(id: id, stock: .set(0))])
            #expect(try await command.apply([ProductChange(id: id, stock: .add(1))]).first?.after.available == 1)
            try await shop[1].editor.pendingStock?.applyAll()
            #expect(try await shop.audit() == [1, 5, 0])
            #expect(try await shop.reserve("B", at: 3, units: 2) == .queued(1))
            try await command.apply([ProductChange(id: id, stock: .add(1))])
            #expect(try await shop.reserve("C", at: 1) == .queued(2))
            #expect(try await shop.reserve("B", at: 3, units: 2) == .held)
            #expect(try await shop.audit() == [0, 7, 0])
        }
    }
}
