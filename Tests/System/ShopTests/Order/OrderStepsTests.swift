import ApusApp
import ApusPrimitives
import ApusSQL
import ApusSecurity
import ApusTransactions
import TestSupport
import Testing

@testable import shop

/// Runs the steps as the saga does, against services behind a faulty network.
struct OrderStepsTests {
    private static let clock = WallClock { 1_700_000_000_000 }

    private struct Run {
        let peers: FakePeers
        let store: OrderStore
        let steps: OrderSteps
        let state: OrderSagaState
    }

    private func begin(seed: UInt64, faultsInTen: Int) async throws -> Run {
        let database = try SQLiteDatabase.inMemory()
        try await database.migrate(OrderStore.migrations)
        let store = OrderStore(database: database)
        let line = OrderLine(productID: "mug", name: "Mug", unitPrice: 150, quantity: 2, total: 300)
        let order = Order(
            id: "A", userID: "ada", status: .pending, reason: nil, total: 300, currency: "EUR", lines: [line],
            createdAt: 0)
        _ = try await database.transaction { try OrderStore.insert(order, attempt: nil, in: $0) }
        let peers = FakePeers(seed: seed, faultsInTen: faultsInTen)
        let state = OrderSagaState(order, cartVersion: 1, cardToken: "token")
        return Run(
            peers: peers, store: store, steps: orderSteps(over: peers, store: store, clock: Self.clock),
            state: state)
    }

    private typealias Body = @Sendable (OrderSagaState, SagaContext) async throws -> Void

    /// Tries each step up to four times and then compensates. `commit` and compensations are retried forever.
    private func drive(_ run: Run, isTCC: Bool = true) async throws {
        let restore: Body = { [steps = run.steps] state, _ in try await steps.restore(state) }
        let steps: [(forward: Body, undo: Body?, attempts: Int)] = [
            (run.steps.checkOut(_:_:), restore, 4), (run.steps.reserve, run.steps.release, 4),
            (run.steps.charge, run.steps.refund, 4), (run.steps.commit, nil, 10_000),
        ]
        var undone: [Body] = []
        for (step, operation) in zip(steps, [SagaOperation.action, .try, .action, .confirm]) {
            var isDone = false
            var isUncertain = false
            attempts: for attempt in 1...step.attempts {
                let context = SagaContext(
                    sagaID: "A", step: "", operation: isTCC ? operation : .action, attempt: attempt)
                do {
                    try await step.forward(run.state, context)
                    isDone = true
                    break attempts
                } catch let rejection as SagaAbort {
                    if rejection.isFinal == false { isUncertain = true }
                    break attempts
                } catch is FakePeers.Lost {
                    isUncertain = true
                }
            }
            if isDone || isUncertain, let undo = step.undo { undone.append(undo) }
            if !isDone { return try await compensate(undone, run) }
        }
        try await run.store.confirm("A", at: 0)
    }

    private func compensate(_ undone: [Body], _ run: Run) async throws {
        let context = SagaContext(sagaID: "A", step: "", operation: .compensation)
        for undo in undone.reversed() {
            for attempt in 1... {
                do {
                    try await undo(run.state, context)
                    break
                } catch is FakePeers.Lost {
                    if attempt == 10_000 { throw FakePeers.Lost() }
                }
            }
        }
    }

    @Test(arguments: [0, 2, 5, 9])
    func `an order ends consistently under network faults`(faultsInTen: Int) async throws {
        var ends: Set<Order.Status> = []
        for seed in 0..<Search.count(40, of: 400) {
            let run = try await begin(seed: UInt64(seed), faultsInTen: faultsInTen)
            try await drive(run, isTCC: seed.isMultiple(of: 2))
            run.peers.deliverLateCalls()
            let status = try #require(try await run.store.order("A", of: "ada")).status
            ends.insert(status)
            run.peers.state.withLock { state in
                switch status {
                case .confirmed:
                    #expect(state.cart == .taken && state.stock == .sold && state.money == .taken, "seed \(seed)")
                case .cancelled:
                    #expect(state.cart != .taken, "seed \(seed)")
                    #expect(state.stock != .sold && state.stock != .held, "seed \(seed)")
                    #expect(state.money != .taken, "seed \(seed)")
                case .pending: Issue.record("seed \(seed): no end")
                }
            }
        }
        #expect(ends == [.confirmed, .cancelled])
    }

    @Test func theReasonIsTheFirstRejection() async throws {
        let run = try await begin(seed: 1, faultsInTen: 0)
        run.peers.state.withLock { ($0.cartChanged, $0.outOfStockInTen, $0.declines) = (false, 0, true) }
        try await drive(run)
        let order = try #require(try await run.store.order("A", of: "ada"))
        #expect(order.status == .cancelled)
        #expect(order.reason == "card declined")
    }

    @Test func anOrderWhoseCartHasChangedEndsAtItsFirstStep() async throws {
        let run = try await begin(seed: 1, faultsInTen: 0)
        run.peers.state.withLock { $0.cartChanged = true }
        try await drive(run)
        let order = try #require(try await run.store.order("A", of: "ada"))
        #expect(order.reason?.hasPrefix("Your cart has changed") == true)
        #expect(run.peers.state.withLock { $0.stock } == .untouched)
    }

    @Test func `a stale fencing token does not cancel the order`() {
        #expect(Problem.staleFencingToken(given: 1, highest: 2).asStepError is Problem)
    }

    @Test func `the status of an ended order is final`() async throws {
        let run = try await begin(seed: 1, faultsInTen: 0)
        try await run.store.confirm("A", at: 1)
        try await run.store.confirm("A", at: 2)
        await #expect(throws: AppError.self) { try await run.store.cancel("A", reason: "late", at: 3) }
        #expect(try await run.store.order("A", of: "ada")?.status == .confirmed)
    }
}
