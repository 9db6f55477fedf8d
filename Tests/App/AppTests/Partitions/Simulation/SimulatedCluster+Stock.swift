import ApusPlacement
import ApusStock

@testable import ApusApp

/// The invariants of the stock. They end with a failover across a resharding, after which the rows of a sale can be set aside.
extension SimulatedCluster {
    /// Whether the buyers have left although units remain. A lost sale can make the home say "sold out" too early.
    var needsBuyer: Bool { activeBuyers == 0 && !failover.hasCrossed && failover.lostSales > 0 && sold < stock }

    /// Checks that no unit appears or disappears. After a failover, a transfer may be known only to its receiver.
    func checkUnits() {
        guard !failover.hasCrossed else { return }
        let home: StockPool = storages[0].pool
        var total: Int64 = sold + held + home.available - home.deficit
        world.check(home.available >= 0, "the home has a negative shelf")
        world.check(home.deficit == 0 || failover.victim != nil, "the home has oversold")
        for number in givenUp { total += home.held(by: number) }
        for storage in storages.dropFirst() where !givenUp.contains(storage.number) {
            let number: Int = storage.number
            let pool: StockPool = storage.pool
            let (lent, returned) = transit(of: storage)
            world.check(
                pool.available >= 0 && (min(lent, returned) >= 0 || failover.victim != nil),
                "partition \(number) has a negative balance")
            if catalog.members.contains(where: { $0.number == number }) { total += pool.available + lent + returned }
        }
        world.check(total == stock, "there are \(total) units instead of \(stock)")
    }

    /// Checks that a partition which sells or lends has forgotten no units that have left its shelf.
    func checkTaking(from storage: SimulatedStorage) {
        guard !failover.mayOversell, !failover.hasCrossed else { return }
        let isComplete: Bool =
            storage.number == StockPool.home
            ? storages.dropFirst().allSatisfy { givenUp.contains($0.number) || transit(of: $0).lent >= 0 }
            : transit(of: storage).returned >= 0
        world.check(isComplete, "partition \(storage.number) takes units before it has repaired its loans")
    }

    func checkSoldOut(for quantity: Int64) {
        guard !failover.hasCrossed else { return }
        world.check(stock - sold - failover.lostSales < quantity, "sold out with \(stock - sold) units left")
    }

    func checkEndOfSale() {
        guard !failover.hasCrossed else { return }
        let home: StockPool = storages[0].pool
        world.check(sold == stock || (sold > stock && failover.mayOversell), "\(sold) of \(stock) units were sold")
        world.check(home.totalSold == sold && home.unsold == stock - sold, "the home's totals are wrong")
        world.check(home.totalAvailable == 0 && home.oversold == sold - stock, "the home's deficit is wrong")
    }

    private func transit(of borrower: SimulatedStorage) -> (lent: Int64, returned: Int64) {
        let home: StockPool = storages[0].pool
        let number: Int = borrower.number
        return (
            home.lent(to: number) - borrower.pool.lent(to: number),
            (borrower.pool.reports[number]?.returned ?? 0) - (home.reports[number]?.returned ?? 0)
        )
    }
}
