import ApusApp
import ApusChannels
import ApusPrimitives
import ApusSQL
import ApusSecurity
import ApusTransactions
import Logging
import TestSupport
import Testing

@testable import shop

/// The saga of an order, which saves only at decisions, with a crash before and after each of its calls.
struct OrderSagaCrashTests {
    enum Scenario: CaseIterable { case sold, declined, outOfStock, cartChanged }

    private struct Run {
        let fake = FakePeers(seed: 1, faultsInTen: 0)
        let store: OrderStore

        init(_ scenario: Scenario) async throws {
            store = OrderStore(
                database: try await Fixtures.database(
                    Orders.migrations + [Outbox.batchMigration, SagaCoordinator.compactMigration]))
            fake.state.withLock { state in
                state.cartChanged = scenario == .cartChanged
                state.outOfStockInTen = scenario == .outOfStock ? 10 : 0
                state.declines = scenario == .declined
                state.expires = false
            }
        }

        /// Runs a coordinator until the saga ends, or until it reaches the point with the number `crashAt`.
        ///
        /// - Returns: whether the saga ended.
        func coordinate(placing: Bool, crashAt: Int?) async throws -> Bool {
            let (stopped, passed) = (Signal<Bool>(), Locked(0))
            let peers = CrashingPeers(fake: fake) {
                guard passed.withLock({ exchange(&$0, with: $0 + 1) }) == crashAt else { return }
                stopped.send(false)
                try await Signal<Void>().value
            }
            let saga = OrderSaga.definition(orderSteps(over: peers, store: store, clock: .system))
            let coordinator = SagaCoordinator(
                database: store.database, owner: "order-1",
                logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
            coordinator.register(saga)
            coordinator.onEnd { _ in stopped.send(true) }
            return try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { try await coordinator.run() }
                defer { group.cancelAll() }
                if placing { try await place(saga, on: coordinator) }
                return try await stopped.value
            }
        }

        private func place(_ saga: Saga<OrderSagaState>, on coordinator: SagaCoordinator) async throws {
            let line = OrderLine(productID: "mug", name: "Mug", unitPrice: 3, quantity: 1, total: 3)
            let order = Order(
                id: "A", userID: "ada", status: .pending, reason: nil, total: 3, currency: "EUR", lines: [line],
                createdAt: 0)
            let state = OrderSagaState(order, cartVersion: 1, cardToken: "token")
            let start = coordinator.batchedStart(saga, key: { $0.order.userID }, OrderStore.accept)
            _ = try await start(id: "A", state: state, OrderStore.NewOrder(order: order))
        }
    }

    /// Passes a point before and after each call.
    private struct CrashingPeers: PeerTransport {
        let fake: FakePeers
        let point: @Sendable () async throws -> Void

        func call<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input, at component: String) async throws
            -> Output
        {
            try await point()
            if method.signature.name == CartRPC.restore.signature.name {
                let isUndone = fake.state.withLock { $0.stock != .held && $0.money != .taken }
                #expect(isUndone, "the order is cancelled only after everything else is undone")
            }
            let result: Result<Output, any Error>
            do { result = .success(try await fake.call(method, input, at: component)) } catch {
                result = .failure(error)
            }
            try await point()
            return try result.get()
        }
    }

    /// With `isRejectedMeanwhile`, the resumed saga fails at its first step, and must compensate unrecorded steps.
    @Test(.timeLimit(.minutes(2)), arguments: Scenario.allCases, [false, true])
    func `an order ends consistently after a crash at any point`(scenario: Scenario, isRejectedMeanwhile: Bool)
        async throws
    {
        for point in 0... {
            let run = try await Run(scenario)
            let hasEnded = try await run.coordinate(placing: true, crashAt: point)
            if !hasEnded {
                if isRejectedMeanwhile { try await run.store.recordRejection("elsewhere", of: "A") }
                #expect(try await run.coordinate(placing: false, crashAt: nil))
            }
            let status = try #require(try await run.store.order("A")).status
            let state = run.fake.state.withLock { $0 }
            if status == .confirmed {
                #expect(state.cart == .taken && state.stock == .sold && state.money == .taken, "point \(point)")
            } else {
                #expect(status == .cancelled && state.cart == .restored, "point \(point)")
                #expect(state.stock != .held && state.stock != .sold && state.money != .taken, "point \(point)")
            }
            if !isRejectedMeanwhile { #expect((status == .confirmed) == (scenario == .sold), "point \(point)") }
            let unpaid = try await run.store.database.query("SELECT 1 FROM unpaid_orders").count
            #expect(unpaid == (state.money == .declined || state.money == .givenBack ? 1 : 0), "point \(point)")
            guard !hasEnded else {
                #expect(point >= 4)
                return
            }
        }
    }
}
