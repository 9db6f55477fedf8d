import ApusPlacement
import ApusPrimitives

@testable import ApusApp
@testable import ApusStock

/// Follows `StockBorrower`, `StockLender` and `SharedStock` for one product, with the real `StockPool`
/// and `StockVerification`.
struct SimulatedInventory {
    enum Outcome { case done, unconfirmed, soldOut }

    typealias Reply = (Outcome?) -> Void
    private typealias Response = (grant: StockPool.Grant, verdicts: [Outcome], round: Int64)

    struct State {
        var hasShare: Bool = false
        var hasResponse: Bool = false
        var isExchanging: Bool = false
        var earmarked: Int64 = 0
        var demands: [(quantity: Int64, reply: Reply)] = []
        var syncs: [(Bool) -> Void] = []
        var homeRound: Int64 = 0
        /// This and `mark` follow `StockGate`, which the home has too.
        var verification: StockVerification = StockVerification(round: 0, peers: [], now: MonotonicTime(nanoseconds: 0))
        var mark: (borrower: Int, progress: Int64)?
    }

    let owner: SimulatedOwner

    private var world: SimulatedWorld { owner.world }
    private var cluster: SimulatedCluster { owner.cluster }
    private var storage: SimulatedStorage { owner.storage }
    private var isHome: Bool { owner.number == StockPool.home }
    private var time: MonotonicTime { MonotonicTime(nanoseconds: Int64(world.now) * 1_000_000) }
    private var peers: [Int] { isHome ? owner.process.catalog.members.dropFirst().map(\.number) : [StockPool.home] }

    func start() {
        beginVerification()
        if world.bug == .noVerification { _ = owner.borrower.verification.expire(peers: [], now: time) }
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
            guard isVerified() else { return .unconfirmed }
            guard mayTake, storage.pool.available - storage.pool.deficit >= row.quantity else {
                return isHome ? shortage(of: row.quantity) : .unconfirmed
            }
            cluster.checkTaking(from: storage)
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
            let isLost: Bool = cluster.failover.lostOrders.contains(id) || cluster.isLoser(storage, of: row.slot)
            world.check(row.state == .released || isLost, "order \(id) was lost")
            row.state = .released
        default: return .done
        }
        cluster.write(row, id: id, to: storage)
        return .done
    }

    private func beginVerification() {
        cluster.failover.rounds += 1
        owner.borrower.verification = StockVerification(round: cluster.failover.rounds, peers: peers, now: time)
        // A process that cannot read the catalog may not know all borrowers.
        if isHome, owner.process.catalog != cluster.catalog { cluster.failover.excuseOverselling(at: owner.number) }
    }

    private func checkMark() {
        guard let mark = owner.borrower.mark, storage.pool.progress(of: mark.borrower) < mark.progress,
            world.bug != .markNotChecked
        else { return }
        owner.borrower.mark = nil
        beginVerification()
    }

    private func isVerified() -> Bool {
        checkMark()
        if !owner.borrower.verification.expire(peers: peers, now: time).isEmpty {
            cluster.failover.excuseOverselling(at: owner.number)
        }
        return owner.borrower.verification.admits("")
    }

    /// Follows `StockGate.transaction`.
    private func changingLoan<Value>(of borrower: Int, _ body: () -> Value) -> Value {
        checkMark()
        let before: Int64 = storage.pool.progress(of: borrower)
        let value: Value = body()
        let after: Int64 = storage.pool.progress(of: borrower)
        if after > before { owner.borrower.mark = (borrower, after) }
        return value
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
        let homeRound: Int64 = owner.borrower.homeRound
        func finish(_ verdicts: [Outcome]?, isComplete: Bool) {
            for (index, demand) in demands.enumerated() { demand.reply(verdicts?[index]) }
            for sync in syncs { sync(isComplete) }
            owner.borrower.isExchanging = false
            let isNewRound: Bool = owner.borrower.homeRound != homeRound
            if isNewRound || !owner.borrower.demands.isEmpty || !owner.borrower.syncs.isEmpty { wake() }
        }
        func fail() { finish(nil, isComplete: false) }
        func report() -> (StockPool.Report, StockPool, round: Int64) {
            changingLoan(of: owner.number) {
                var pool: StockPool = storage.pool
                var report = pool.report(keeping: earmarked, isLeaving: isLeaving)
                if pool.available < storage.pool.available { world.count(.returnedLoan) }
                if world.bug != .reportNotStored { storage.pool = pool }
                if world.bug == .receiptsNotReported { report.received = nil }
                return (report, pool, owner.borrower.verification.round)
            }
        }
        owner.commit(report, failed: fail) { report, reported, round in
            if !owner.borrower.hasResponse { owner.borrower.hasShare = reported.maxShare > 0 }
            let precedesFailover: Bool = cluster.failover.victim == nil
            func lend(at home: SimulatedOwner, reply: @escaping (Response?) -> Void) {
                let lender = Self(owner: home)
                func body() -> (StockPool.Grant, [Outcome]) {
                    // The borrower cannot know of a return that is delayed until after its verification.
                    if precedesFailover { cluster.failover.excuseOverselling(at: owner.number) }
                    return lender.changingLoan(of: owner.number) {
                        lender.lend(demands.map(\.quantity), to: owner.number, after: report)
                    }
                }
                home.commit(body, failed: { reply(nil) }) { grant, verdicts in
                    home.borrower.verification.record([], from: owner.number, round: homeRound, isLast: true, now: time)
                    reply((grant, verdicts, home.borrower.verification.round))
                }
            }
            world.call(from: owner.scope, to: cluster.route { $0.number == StockPool.home }, lend) { response in
                guard let response else { return fail() }
                if response.grant.maxShare == 0 { owner.borrower.hasShare = false }
                func adopt(_ pool: StockPool, wasRepaired: Bool) {
                    owner.borrower.verification.record([], from: StockPool.home, round: round, isLast: true, now: time)
                    owner.borrower.hasShare = pool.maxShare > 0
                    owner.borrower.hasResponse = true
                    owner.borrower.homeRound = response.round
                    let isVerified: Bool = response.round == homeRound && owner.borrower.verification.round == round
                    finish(
                        response.verdicts,
                        isComplete: isVerified && !wasRepaired && pool.surplus(keeping: owner.borrower.earmarked) == 0)
                }
                var pool: StockPool = reported
                pool.receive(response.grant)
                guard pool != reported else { return adopt(pool, wasRepaired: false) }
                owner.commit({ changingLoan(of: owner.number) { receive(response.grant) } }, failed: fail, then: adopt)
            }
        }
    }

    private func receive(_ grant: StockPool.Grant) -> (StockPool, wasRepaired: Bool) {
        let known: Int64 = storage.pool.lent(to: owner.number)
        let isOlder: Bool = storage.pool.isOlder(than: grant)
        if grant.lent > known { world.count(.loan) }
        if isOlder { recordLoss(.forgottenReport) }
        if world.bug == .giftCountedTwice { storage.pool.available += known }
        storage.pool.receive(grant)
        return (storage.pool, isOlder)
    }

    private func lend(_ demands: [Int64], to borrower: Int, after report: StockPool.Report)
        -> (StockPool.Grant, [Outcome])
    {
        let known: Int64 = storage.pool.lent(to: borrower)
        storage.pool.accept(report, from: borrower)
        let accepted: Int64 = storage.pool.lent(to: borrower)
        if accepted > known { recordLoss(.forgottenLoan) }
        let isVerified: Bool = isVerified()
        let hasDeparted: Bool = borrower < owner.process.catalog.nextNumber && !peers.contains(borrower)
        let verdicts: [Outcome] = demands.map {
            !isVerified || hasDeparted ? .unconfirmed : storage.pool.lend($0, to: borrower) ? .done : shortage(of: $0)
        }
        if verdicts.contains(.done) { world.count(.loanForOrder) }
        var grant = storage.pool.grant(
            to: borrower, partitions: owner.process.catalog.members.count,
            isRecalling: hasDeparted || world.now < storage.queuedUntil,
            topsUp: isVerified)
        if grant.lent > accepted { cluster.checkTaking(from: storage) }
        if world.bug == .returnsNotAcknowledged { grant.report = nil }
        return (grant, verdicts)
    }

    private func recordLoss(_ situation: SimulatedWorld.Situation) {
        let isExpected: Bool = cluster.failover.victim != nil || cluster.givenUp.contains(owner.number)
        world.check(isExpected, "a loss was reported without a failover")
        world.count(situation)
    }
}
