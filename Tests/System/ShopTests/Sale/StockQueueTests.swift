import ApusApp
import ApusCoordination
import ApusPrimitives
import ApusRPC
import ApusTransactions
import TestSupport
import Testing

@testable import shop

struct StockQueueTests {
    private enum Outcome: Equatable {
        case held, soldOut
        case waits(Int64)
    }

    private let clock = MovableClock()
    private let token = ClaimToken(1)

    private func inventory(units: Int64, lineLength: Int64? = nil) async throws -> InventoryService {
        let inventory = InventoryService(
            database: try await Fixtures.database(InventoryStore.migrations),
            tunables: SettingValues { $0 == "line_length" ? lineLength?.settingValue : nil }, clock: clock.clock)
        _ = try await inventory.restock(.init(productID: "wind-vane", available: units))
        return inventory
    }

    private func ask(_ inventory: InventoryService, _ order: String, for units: Int64 = 1, waits: Bool = true)
        async throws -> Outcome
    {
        do {
            _ = try await inventory.reserve(
                InventoryServiceTests.request(order, [("wind-vane", units)]), token: token, waits: waits)
            return .held
        } catch let problem as Problem where problem.slug == "out-of-stock" {
            guard case .integer(let position) = problem.extensions["position"] else { return .soldOut }
            #expect(problem.asStepError is SagaWait)
            return .waits(position)
        }
    }

    @Test func `a unit that is not paid in time goes to the head of the queue, not to its holder or a newcomer`()
        async throws
    {
        let inventory = try await inventory(units: 1)
        #expect(
            try await [ask(inventory, "A"), ask(inventory, "C"), ask(inventory, "B")] == [.held, .waits(1), .waits(1)])
        clock.advance(seconds: 61)
        #expect(try await inventory.sweep() == 1)
        #expect(
            await InventoryServiceTests.slug { _ = try await inventory.commit(orderID: "A", token: token) }
                == "out-of-stock")
        #expect(
            try await [ask(inventory, "D"), ask(inventory, "C"), ask(inventory, "B")] == [.waits(3), .waits(2), .held])
        _ = try await inventory.commit(orderID: "B", token: token)
        #expect(try await ask(inventory, "C") == .soldOut)
    }

    @Test func `a lease and a queue timeout are not prolonged when the clock is set back`() async throws {
        let inventory = try await inventory(units: 1)
        #expect(try await [ask(inventory, "A"), ask(inventory, "B")] == [.held, .waits(1)])
        clock.advance(seconds: -7_200)
        #expect(try await inventory.sweep() == 0)
        clock.advance(seconds: 91)
        #expect(try await inventory.sweep() == 1)
        #expect(try await ask(inventory, "C") == .held)
    }

    @Test func `the queue is bounded in length and in time, and only for callers that wait`() async throws {
        let inventory = try await inventory(units: 1, lineLength: 1)
        #expect(try await [ask(inventory, "A"), ask(inventory, "B", waits: false)] == [.held, .soldOut])
        #expect(
            try await [ask(inventory, "C"), ask(inventory, "D"), ask(inventory, "E", for: 2)] == [
                .waits(1), .soldOut, .soldOut,
            ])
        clock.advance(seconds: 91)
        #expect(try await [ask(inventory, "C"), ask(inventory, "D")] == [.soldOut, .waits(1)])
    }

    @Test func `the units go to the first buyers who pay, in whatever order the queued ones retry`() async throws {
        for seed in Search.seeds(8, of: 1...500) {
            var random = SeededRandom(seed: seed)
            let inventory = try await inventory(units: 5)
            let orders = (100..<130).map { (id: "O\($0)", pays: Bool.random(using: &random)) }
            var (arrived, open, winners) = (0, [(index: Int, outcome: Outcome)](), [String]())
            while arrived < orders.count || !open.isEmpty {
                if arrived < orders.count, open.isEmpty || Bool.random(using: &random) {
                    open.append((arrived, try await ask(inventory, orders[arrived].id)))
                    arrived += 1
                    continue
                }
                let (index, outcome) = open.remove(at: .random(in: open.indices, using: &random))
                let order = orders[index]
                if case .waits = outcome {
                    open.append((index, try await ask(inventory, order.id)))
                } else if outcome == .held, order.pays {
                    winners.append(try await inventory.commit(orderID: order.id, token: token).orderID)
                } else {
                    _ = try await inventory.release(orderID: order.id, token: token)
                }
            }
            #expect(winners.sorted() == orders.filter(\.pays).prefix(5).map(\.id), "seed \(seed)")
            #expect(
                try await inventory.store.stock().allSatisfy { $0.waiting == 0 && $0.reserved == 0 }, "seed \(seed)")
        }
    }
}
