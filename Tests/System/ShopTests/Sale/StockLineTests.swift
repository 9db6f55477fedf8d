import ApusApp
import ApusCoordination
import ApusPrimitives
import ApusRPC
import ApusTransactions
import TestSupport
import Testing

@testable import shop

struct StockLineTests {
    private enum Answer: Equatable {
        case held, soldOut
        case waits(Int64)
    }

    private let clock = MovableClock()
    private let token = ClaimToken(1)

    private func inventory(pieces: Int64, lineLength: Int64? = nil) async throws -> InventoryService {
        let inventory = InventoryService(
            database: try await Fixtures.database(InventoryStore.migrations),
            tunables: SettingValues { $0 == "line_length" ? lineLength?.settingValue : nil }, clock: clock.clock)
        _ = try await inventory.restock(.init(productID: "wind-vane", available: pieces))
        return inventory
    }

    private func ask(_ inventory: InventoryService, _ order: String, for pieces: Int64 = 1, waits: Bool = true)
        async throws -> Answer
    {
        do {
            _ = try await inventory.reserve(
                InventoryServiceTests.request(order, [("wind-vane", pieces)]), token: token, waits: waits)
            return .held
        } catch let problem as Problem where problem.slug == "out-of-stock" {
            guard case .integer(let position) = problem.extensions["position"] else { return .soldOut }
            #expect(problem.asStepError is SagaWait)
            return .waits(position)
        }
    }

    @Test func `a piece that is not paid in time goes to the first in line, not to its holder or a newcomer`()
        async throws
    {
        let inventory = try await inventory(pieces: 1)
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

    @Test func `a lease and a place in line are not prolonged when the clock is set back`() async throws {
        let inventory = try await inventory(pieces: 1)
        #expect(try await [ask(inventory, "A"), ask(inventory, "B")] == [.held, .waits(1)])
        clock.advance(seconds: -7_200)
        #expect(try await inventory.sweep() == 0)
        clock.advance(seconds: 91)
        #expect(try await inventory.sweep() == 1)
        #expect(try await ask(inventory, "C") == .held)
    }

    @Test func `the line is bounded in length and in time, and only for callers that wait`() async throws {
        let inventory = try await inventory(pieces: 1, lineLength: 1)
        #expect(try await [ask(inventory, "A"), ask(inventory, "B", waits: false)] == [.held, .soldOut])
        #expect(
            try await [ask(inventory, "C"), ask(inventory, "D"), ask(inventory, "E", for: 2)] == [
                .waits(1), .soldOut, .soldOut,
            ])
        clock.advance(seconds: 91)
        #expect(try await [ask(inventory, "C"), ask(inventory, "D")] == [.soldOut, .waits(1)])
    }

    @Test func `the pieces go to the first buyers who pay, in whatever order the line asks again`() async throws {
        for seed in Search.seeds(8, of: 1...500) {
            var random = SeededRandom(seed: seed)
            let inventory = try await inventory(pieces: 5)
            let orders = (100..<130).map { (id: "O\($0)", pays: Bool.random(using: &random)) }
            var (arrived, open, winners) = (0, [(index: Int, answer: Answer)](), [String]())
            while arrived < orders.count || !open.isEmpty {
                if arrived < orders.count, open.isEmpty || Bool.random(using: &random) {
                    open.append((arrived, try await ask(inventory, orders[arrived].id)))
                    arrived += 1
                    continue
                }
                let (index, answer) = open.remove(at: .random(in: open.indices, using: &random))
                let order = orders[index]
                if case .waits = answer {
                    open.append((index, try await ask(inventory, order.id)))
                } else if answer == .held, order.pays {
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
