import ApusApp
import ApusPlacement
import ApusPrimitives
import ApusSQL
import TestSupport
import Testing

@testable import shop

struct StockLedgerTests {
    /// Each site sees the entries of the others with an arbitrary delay.
    @Test(arguments: Search.seeds(50, of: 1...5_000))
    func `sites with replication lag sell every unit once`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let names = ["a", "b", "c"]
        var ledgers = [StockLedger(entries: ["a": 100]), StockLedger(), StockLedger()]
        var (sold, sent): ([Int64], [StockLedger]) = ([0, 0, 0], ledgers)
        func available(_ site: Int) -> Int64 { ledgers[site].share(of: names[site]) - sold[site] }
        for _ in 0..<400 {
            let (site, other) = (Int.random(in: 0..<3, using: &random), Int.random(in: 0..<3, using: &random))
            switch Int.random(in: 0..<3, using: &random) {
            case 0: sold[site] += min(available(site), .random(in: 0...2, using: &random))
            case 1 where site != other:
                ledgers[site].entries[StockLedger.gift(from: names[site], to: names[other]), default: 0] +=
                    StockLedger.units(
                        toGive: available(site), to: available(other), wanted: .random(in: 0...5, using: &random),
                        isLeaving: Int.random(in: 0..<10, using: &random) == 0)
                sent.append(ledgers[site])
            default:
                ledgers[site].entries.merge(sent.randomElement(using: &random)?.entries ?? [:], uniquingKeysWith: max)
            }
            try #require(available(site) >= 0 && (0..<3).map { available($0) + sold[$0] }.reduce(0, +) <= 100)
        }
        for site in 0..<3 { for ledger in sent { ledgers[site].entries.merge(ledger.entries, uniquingKeysWith: max) } }
        #expect((0..<3).map { available($0) + sold[$0] }.reduce(0, +) == 100)
    }

    /// The backup has 5 units reserved, and the site's share is 20.
    @Test(arguments: [(0, 20), (18, 2), (20, 0), (30, 0)])
    func `a reservation of the backup gives back only what lost orders have left`(lost: Int64, left: Int64) async throws
    {
        let database = try await Fixtures.database(InventoryStore.migrations + [StockLedger.migration])
        let store = InventoryStore(database: database, table: StockLedger.table(at: "a"))
        let product = Catalogue.entries[0].id
        let reserve = ReservationStep.Action.reserve([.init(productID: product, quantity: 5)], waiting: nil)
        _ = try await store.run(ReservationStep(action: reserve, orderID: "o", now: 0))
        try await database.transaction { connection in
            try connection.execute("INSERT INTO lost_stock VALUES (\(product), \(lost))")
            try StockLedger(entries: ["a": 20]).apply(to: product, at: "a", connection)
        }
        _ = try await store.run(ReservationStep(action: .release, orderID: "o", now: 0))
        #expect(try await store.products(ids: [product]).first?.available == left)
    }

    @Test func `rebalancing converges`() {
        for (one, other) in (0...40).flatMap({ one in (0...40).map { (Int64(one), Int64($0)) } }) {
            let gift = StockLedger.units(toGive: one, to: other, wanted: 0, isLeaving: false)
            guard gift > 0 else { continue }
            #expect(StockLedger.units(toGive: one - gift, to: other + gift, wanted: 0, isLeaving: false) == 0)
            #expect(StockLedger.units(toGive: other + gift, to: one - gift, wanted: 0, isLeaving: false) == 0)
        }
    }
}
