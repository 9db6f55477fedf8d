import ApusPlacement
import ApusPrimitives
import TestSupport
import Testing

struct StockPoolTests {
    private func exchange(_ index: Int, _ pools: inout [StockPool], isLeaving: Bool = false) {
        let report = pools[index].report(isLeaving: isLeaving)
        pools[0].accept(report, from: index + 1)
        let grant = pools[0].grant(to: index + 1, partitions: 3)
        pools[index].receive(grant)
    }

    private func pools(stock: Int64) -> [StockPool] {
        [StockPool(at: 1, available: stock), StockPool(at: 2), StockPool(at: 3)]
    }

    @Test func `lost, late and duplicated messages neither create units nor hide any`() throws {
        for seed in Search.seeds(20, of: 1...5_000) {
            var random = SeededRandom(seed: seed)
            let stock = Int64.random(in: 0...200, using: &random)
            var pools = pools(stock: stock)
            var reports: [(index: Int, report: StockPool.Report)] = []
            var grants: [(index: Int, grant: StockPool.Grant)] = []
            var reserved: Int64 = 0
            var sold: Int64 = 0
            for _ in 0..<300 {
                let index = Int.random(in: 0..<3, using: &random)
                let units = Int64.random(in: 1...4, using: &random)
                switch Int.random(in: 0..<6, using: &random) {
                case 0 where pools[index].available >= units:
                    pools[index].available -= units
                    pools[index].reserved += units
                    reserved += units
                // A reservation may have moved, so any partition can end it.
                case 1 where reserved >= units:
                    let bought = Int64.random(in: 0...units, using: &random)
                    pools[index].reserved -= units
                    pools[index].sold += bought
                    pools[index].available += units - bought
                    reserved -= units
                    sold += bought
                case 2 where index > 0: reports.append((index, pools[index].report(keeping: units - 1)))
                case 3:
                    guard let sent = reports.suffix(5).randomElement(using: &random) else { continue }
                    pools[0].accept(sent.report, from: sent.index + 1)
                    pools[0].lend(units - 1, to: sent.index + 1)
                    grants.append(
                        (sent.index, pools[0].grant(to: sent.index + 1, partitions: 3, isRecalling: units == 1)))
                default:
                    if let sent = grants.suffix(5).randomElement(using: &random) {
                        pools[sent.index].receive(sent.grant)
                    }
                }
                let shelves: [Int64] = pools.map(\.available)
                let counted: Int64 = shelves.reduce(reserved + sold, +)
                try #require(shelves.allSatisfy { $0 >= 0 } && counted <= stock, "seed \(seed)")
                try #require(pools[0].supply == stock && pools[0].unsold >= stock - sold, "seed \(seed)")
            }
            for index in [1, 2, 1, 2] { exchange(index, &pools, isLeaving: true) }
            for sent in reports {
                pools[0].accept(sent.report, from: sent.index + 1)
                pools[0].lend(1, to: sent.index + 1)
            }
            #expect(pools[0].available == stock - reserved - sold, "seed \(seed)")
            #expect(pools[0].totalSold == sold, "seed \(seed)")
        }
    }

    @Test func `a partition that is set back sells nothing twice after an exchange`() throws {
        for seed in Search.seeds(30, of: 1...5_000) {
            var random = SeededRandom(seed: seed)
            let stock = Int64.random(in: 0...300, using: &random)
            var pools = pools(stock: stock)
            func trade(steps: Int) {
                for _ in 0..<steps {
                    let index = Int.random(in: 0..<3, using: &random)
                    let units = min(Int64.random(in: 0...20, using: &random), pools[index].available)
                    pools[index].available -= units
                    pools[index].sold += units
                    guard index > 0, Bool.random(using: &random) else { continue }
                    if Bool.random(using: &random) { pools[index].maxShare = 0 }
                    exchange(index, &pools)
                }
            }
            let victim = Int(seed % 3)
            trade(steps: 5)
            let old = pools[victim]
            trade(steps: 15)
            pools[victim] = old
            let sellsUnaware = seed.isMultiple(of: 2)
            if sellsUnaware {
                pools[victim].sold += pools[victim].available
                pools[victim].available = 0
            }
            for index in [1, 2, 1, 2, 1, 2, 1, 2] { exchange(index, &pools) }
            let sold = pools.map(\.sold).reduce(0, +)
            let available = pools.map(\.available).reduce(0, +)
            try #require(pools.allSatisfy { $0.available >= 0 } && (sellsUnaware || sold <= stock), "seed \(seed)")
            try #require(available == max(0, stock - sold) && pools[0].deficit == max(0, sold - stock), "seed \(seed)")
            try #require(pools[0].supply == stock && pools[0].totalSold == sold, "seed \(seed)")
        }
    }

    @Test func `reclaimed units leave the shelf of a borrower that reports again`() {
        var pools = pools(stock: 600)
        exchange(1, &pools)
        pools[0].reclaim(from: 2)
        #expect(pools.map(\.available) == [600, 100, 0])
        let report = pools[1].report()
        pools[0].accept(report, from: 2)
        let grant = pools[0].grant(to: 2, partitions: 3, isRecalling: true)
        pools[1].receive(grant)
        #expect(pools.map(\.available) == [600, 0, 0])
    }

    @Test(arguments: [0, 1, 600], [1, 100, 900])
    func `units that a borrower has without a loan are removed, and lending comes to rest`(stock: Int64, extra: Int64) {
        var pools = pools(stock: stock)
        exchange(1, &pools)
        pools[1].available += extra
        for _ in 0..<3 { exchange(1, &pools) }
        let settled = pools
        exchange(1, &pools)
        #expect(pools == settled)
        #expect(pools.map(\.available).reduce(0, +) == stock)
        #expect(pools[0].supply == stock && pools[0].deficit == 0)
    }

    @Test func `a borrower that has left never borrows again`() {
        var pools = pools(stock: 600)
        for isLeaving in [false, true, false] { exchange(1, &pools, isLeaving: isLeaving) }
        #expect(pools.map(\.available) == [600, 0, 0])
    }

    @Test func `lending comes to rest, and scarce stock stays at home`() {
        for stock in Int64(0)...100 {
            var pools = pools(stock: stock)
            for index in [1, 2] { exchange(index, &pools) }
            let settled = pools
            for index in [1, 2] { exchange(index, &pools) }
            #expect(pools == settled)
            #expect((pools[0].available == stock) == (stock < 48))
        }
    }
}
