import ApusPlacement

@testable import ApusApp

/// Follows `StockBorrower`, `StockLender` and the Shop's `InventoryService` for one product, with the real `StockPool`.
struct SimulatedInventory {
    enum Outcome { case done, unconfirmed, soldOut }

    typealias Reply = (Outcome?) -> Void
    private typealias Response = (grant: StockPool.Grant, verdicts: [Outcome])

    struct State {
        var hasShare: Bool = false
        var hasResponse: Bool = false
        var isExchanging: Bool = false
        var earmarked: Int64 = 0
        var demands: [(quantity: Int64, reply: Reply)] = []
        var syncs: [(Bool) -> Void] = []
    }

    let owner: SimulatedOwner

    private var world: SimulatedWorld { owner.world }
    private var cluster: SimulatedCluster { owner.cluster }
    private var storage: SimulatedStorage { owner.storage }
    private var isHome: Bool { owner.number == StockPool.home }

    func start() {
        guard !isHome else { return }
        world.repeating(every: 1_000, in: owner.scope) { again in sync { _ in again() } }
    }

    /// Continues after the next exchange, with whether nothing is left to return.
    func sync(then: @escaping (Bool) -> Void) {
        owner.borrower.syncs.append(then)
        wake()
    }

    /// Brings an order's reservation into the state of `row`, under a pass or by forwarding the request once.
    func handle(_ row: SimulatedRow, id: Int, isForwarded: Bool = false, reply: @escaping Reply) {
        owner.enter(row.slot, isForwarded: isForwarded) { decision in
            if case .redirect(let peer?) = decision, !isForwarded {
                world.count(.forwardedRequest)
                return world.call(
                    from: owner.scope, to: cluster.route { $0.number == peer },
                    { Self(owner: $0).handle(row, id: id, isForwarded: true, reply: $1) }, then: reply)
            }
            guard decision == .admit else { return reply(nil) }
            world.after(world.draw(0, 30), in: owner.scope) {
                perform(row, id: id) { outcome in
                    _ = owner.gate.leave(row.slot)
                    reply(outcome)
                }
            }
        }
    }

    private func perform(_ row: SimulatedRow, id: Int, reply: @escaping Reply) {
        func attempt(mayTake: Bool, then: @escaping Reply) {
            owner.commit({ apply(row, id: id, mayTake: mayTake) }, failed: { then(nil) }, then: then)
        }
        func receive(_ verdict: Outcome?) {
            guard verdict == .done else { return reply(verdict) }
            owner.borrower.earmarked += row.quantity
            attempt(mayTake: true) { outcome in
                owner.borrower.earmarked -= row.quantity
                reply(outcome)
            }
        }
        attempt(mayTake: isHome || owner.borrower.hasShare) { outcome in
            guard !isHome, outcome == .unconfirmed else { return reply(outcome) }
            owner.borrower.demands.append((row.quantity, receive))
            wake()
        }
    }

    private func apply(_ row: SimulatedRow, id: Int, mayTake: Bool) -> Outcome {
        var row: SimulatedRow = row
        switch (storage.rows[id]?.state, row.state) {
        case (nil, .held):
            guard mayTake, storage.pool.available >= row.quantity else {
                return isHome ? shortage(of: row.quantity) : .unconfirmed
            }
            storage.pool.available -= row.quantity
            storage.pool.reserved += row.quantity
        case (.held, .sold):
            storage.pool.reserved -= row.quantity
            storage.pool.sold += row.quantity
        case (.held, .released):
            storage.pool.reserved -= row.quantity
            storage.pool.available += row.quantity
        case (nil, _):
            // Only a failover can lose a reservation, and its order then fails.
            world.check(row.state == .released || cluster.failover.lostOrders.contains(id), "order \(id) was lost")
            row.state = .released
        default: return .done
        }
        cluster.write(row, id: id, to: storage)
        return .done
    }

    private func shortage(of quantity: Int64) -> Outcome {
        let pool: StockPool = storage.pool
        guard (world.bug == .earlySoldOut ? pool.available + pool.reserved : pool.unsold) < quantity else {
            storage.queuedUntil = world.now + 2_000
            return .unconfirmed
        }
        world.count(.soldOut)
        cluster.checkSoldOut(for: quantity)
        return .soldOut
    }

    private func wake() {
        guard !exchange(&owner.borrower.isExchanging, with: true) else { return }
        world.after(10, in: owner.scope, runExchange)
    }

    private func runExchange() {
        let syncs = exchange(&owner.borrower.syncs, with: [])
        let demands = exchange(&owner.borrower.demands, with: [])
        let isLeaving: Bool = owner.isVacated
        let earmarked: Int64 = owner.borrower.earmarked
        func finish(_ verdicts: [Outcome]?, _ pool: StockPool?) {
            for (index, demand) in demands.enumerated() { demand.reply(verdicts?[index]) }
            for sync in syncs { sync(pool?.surplus(keeping: owner.borrower.earmarked) == 0) }
            owner.borrower.isExchanging = false
            if !owner.borrower.demands.isEmpty || !owner.borrower.syncs.isEmpty { wake() }
        }
        func fail() { finish(nil, nil) }
        func report() -> (StockPool.Report, StockPool) {
            var pool: StockPool = storage.pool
            let report = pool.report(keeping: earmarked, isLeaving: isLeaving)
            if pool.available < storage.pool.available { world.count(.returnedLoan) }
            if world.bug != .reportNotStored { storage.pool = pool }
            return (report, pool)
        }
        owner.commit(report, failed: fail) { report, reported in
            if !owner.borrower.hasResponse { owner.borrower.hasShare = reported.maxShare > 0 }
            func lend(at home: SimulatedOwner, reply: @escaping (Response?) -> Void) {
                home.commit(
                    { Self(owner: home).lend(demands.map(\.quantity), to: owner.number, after: report) },
                    failed: { reply(nil) }, then: reply)
            }
            world.call(from: owner.scope, to: cluster.route { $0.number == StockPool.home }, lend) { response in
                guard let response else { return fail() }
                if response.grant.maxShare == 0 { owner.borrower.hasShare = false }
                func adopt(_ pool: StockPool) {
                    owner.borrower.hasShare = pool.maxShare > 0
                    owner.borrower.hasResponse = true
                    finish(response.verdicts, pool)
                }
                var pool: StockPool = reported
                pool.receive(response.grant)
                guard pool != reported else { return adopt(pool) }
                owner.commit({ receive(response.grant) }, failed: fail, then: adopt)
            }
        }
    }

    private func receive(_ grant: StockPool.Grant) -> StockPool {
        let known: Int64 = storage.pool.lent(to: owner.number)
        if grant.lent > known { world.count(.loan) }
        if world.bug == .giftCountedTwice { storage.pool.available += known }
        storage.pool.receive(grant)
        return storage.pool
    }

    private func lend(_ demands: [Int64], to borrower: Int, after report: StockPool.Report) -> Response {
        storage.pool.accept(report, from: borrower)
        let verdicts: [Outcome] = demands.map { storage.pool.lend($0, to: borrower) ? .done : shortage(of: $0) }
        if verdicts.contains(.done) { world.count(.loanForOrder) }
        let grant = storage.pool.grant(
            to: borrower, partitions: owner.process.catalog.members.count, isRecalling: world.now < storage.queuedUntil)
        return (grant, verdicts)
    }
}
