import ApusApp
import ApusCoordination
import ApusPrimitives
import ApusRPC
import ApusTransactions
import TestSupport
import Testing

@testable import shop

struct StockQueueTests {
    private let clock = MovableClock()

    private func inventory(units: Int64, lineLength: Int64? = nil) async throws -> InventoryService {
        let inventory = InventoryService(
            database: try await Fixtures.database(InventoryStore.migrations),
            tunables: SettingValues { $0 == "line_length" ? lineLength?.settingValue : nil }, clock: clock.clock)
        _ = try await inventory.restock(.init(productID: "wind-vane", available: units))
        return inventory
    }

    private func ask(_ inventory: InventoryService, _ order: String, for units: Int64 = 1) async throws -> TryResult {
        try await TryResult {
            try await inventory.reserve(InventoryServiceTests.lines([("wind-vane", units)]), for: order)
        }
    }

    @Test func `a released unit goes to the head of the queue, not to a newcomer`() async throws {
        let inventory = try await inventory(units: 1)
        #expect(
            try await [ask(inventory, "A"), ask(inventory, "C"), ask(inventory, "B")] == [
                .held, .queued(1), .queued(1),
            ])
        try await inventory.release("A")
        #expect(
            try await [ask(inventory, "D"), ask(inventory, "C"), ask(inventory, "B")] == [
                .queued(3), .queued(2), .held,
            ])
        try await inventory.commit("B")
        #expect(try await ask(inventory, "C") == .soldOut)
    }

    @Test func `a queue timeout is not prolonged when the clock is set back`() async throws {
        let inventory = try await inventory(units: 1)
        #expect(try await [ask(inventory, "A"), ask(inventory, "B")] == [.held, .queued(1)])
        clock.advance(seconds: -7_200)
        #expect(try await ask(inventory, "B") == .queued(1))
        clock.advance(seconds: 91)
        #expect(try await [ask(inventory, "B"), ask(inventory, "C")] == [.soldOut, .queued(1)])
    }

    @Test func `the queue is bounded in length and in time`() async throws {
        let inventory = try await inventory(units: 1, lineLength: 1)
        #expect(try await [ask(inventory, "A"), ask(inventory, "C")] == [.held, .queued(1)])
        #expect(try await [ask(inventory, "D"), ask(inventory, "E", for: 2)] == [.soldOut, .soldOut])
        clock.advance(seconds: 91)
        #expect(try await [ask(inventory, "C"), ask(inventory, "D")] == [.soldOut, .queued(1)])
    }

    @Test func `the units go to the first buyers who pay, in whatever order the queued ones retry`() async throws {
        for seed in Search.seeds(8, of: 1...500) {
            var random = SeededRandom(seed: seed)
            let inventory = try await inventory(units: 5)
            let orders = (100..<130).map { (id: "O\($0)", pays: Bool.random(using: &random)) }
            var (arrived, open, winners) = (0, [(index: Int, outcome: TryResult)](), [String]())
            while arrived < orders.count || !open.isEmpty {
                if arrived < orders.count, open.isEmpty || Bool.random(using: &random) {
                    open.append((arrived, try await ask(inventory, orders[arrived].id)))
                    arrived += 1
                    continue
                }
                let (index, outcome) = open.remove(at: .random(in: open.indices, using: &random))
                let order = orders[index]
                if case .queued = outcome {
                    open.append((index, try await ask(inventory, order.id)))
                } else if outcome == .held, order.pays {
                    winners.append(try await inventory.commit(order.id).orderID)
                } else {
                    try await inventory.release(order.id)
                }
            }
            #expect(winners.sorted() == orders.filter(\.pays).prefix(5).map(\.id), "seed \(seed)")
            #expect(
                try await inventory.store.stock().allSatisfy { $0.waiting == 0 && $0.reserved == 0 }, "seed \(seed)")
        }
    }
}
