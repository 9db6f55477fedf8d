import ApusPlacement

@testable import ApusApp

/// The invariants of the stock.
extension SimulatedCluster {
    /// The reason why the sale is not over.
    var unfinishedSale: String? { activeBuyers > 0 && failover.victim == nil ? "the sale does not end" : nil }

    func checkUnits() {
        guard failover.victim == nil else { return }
        let home: StockPool = storages[0].pool
        var total: Int64 = sold + held + home.available
        world.check(home.available >= 0, "the home has oversold")
        for storage in storages.dropFirst() {
            let number: Int = storage.number
            let pool: StockPool = storage.pool
            let lent: Int64 = home.lent(to: number) - pool.lent(to: number)
            let returned: Int64 = (pool.reports[number]?.returned ?? 0) - (home.reports[number]?.returned ?? 0)
            world.check(min(pool.available, lent, returned) >= 0, "partition \(number) has a negative balance")
            if catalog.members.contains(where: { $0.number == number }) { total += pool.available + lent + returned }
        }
        world.check(total == stock, "there are \(total) units instead of \(stock)")
    }

    func checkSoldOut(for quantity: Int64) {
        guard failover.victim == nil else { return }
        world.check(stock - sold < quantity, "sold out with \(stock - sold) units left")
    }

    func checkEndOfSale() {
        guard failover.victim == nil else { return }
        let home: StockPool = storages[0].pool
        world.check(sold == stock, "\(sold) of \(stock) units were sold")
        world.check(home.totalSold == stock && home.unsold == 0, "the home's totals are wrong")
    }
}
