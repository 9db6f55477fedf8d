import ApusChannels
import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSecurity
import TestSupport
import Testing

@testable import shop

@Suite struct CartPricesTests {
    private struct Inventory {
        let calls: Locked<[(ids: [String], deadline: Deadline?, caller: Caller)]>
        let isOpen: Signal<Void>
        let prices: CartPrices

        init() {
            let calls = Locked<[(ids: [String], deadline: Deadline?, caller: Caller)]>([])
            let isOpen = Signal<Void>()
            self.calls = calls
            self.isOpen = isOpen
            prices = CartPrices(display: ResiliencePolicy("prices", .init()), clock: .system) { ids in
                calls.withLock { $0.append((ids, Deadline.current, Caller.current)) }
                try await isOpen.value
                return CartServiceTests.products.filter { ids.contains($0.id) }
            }
        }

        func ids(of id: String, isShown: Bool) async throws -> [String] {
            try await (isShown ? prices.shown([id]).value.products : prices.current([id])).map(\.id)
        }
    }

    @Test func `an order is not priced by a call that began before it arrived`() async throws {
        let inventory = Inventory()
        async let first = inventory.ids(of: "mug", isShown: false)
        try await eventually { inventory.calls.withLock { $0.count } == 1 }
        async let second = inventory.ids(of: "mug", isShown: false)
        try await eventually { inventory.prices.waiting == 2 }
        inventory.isOpen.send()
        #expect(try await first + second == ["mug", "mug"])
        #expect(inventory.calls.withLock { $0.count } == 2)
    }

    @Test func `concurrent requests to show the same products share a call, and later ones make another`() async throws
    {
        let inventory = Inventory()
        try await withThrowingDiscardingTaskGroup { requests in
            for number in 0..<20 {
                let id = number < 15 ? "mug" : "pen"
                requests.addTask {
                    let found = try await inventory.ids(of: id, isShown: true)
                    #expect(found == [id])
                }
            }
            try await eventually { inventory.prices.waiting == 20 }
            inventory.isOpen.send()
        }
        #expect(inventory.calls.withLock { $0.flatMap(\.ids).sorted() } == ["mug", "pen"])
        _ = try await inventory.ids(of: "mug", isShown: true)
        #expect(inventory.calls.withLock { $0.count } == 3)
    }

    @Test(arguments: [false, true])
    func `a shared call has no deadline, caller or cancellation of its first request`(isShown: Bool) async throws {
        let inventory = Inventory()
        // The expired deadline is set but not enforced, so only a call that inherits it fails.
        let passed = Deadline(after: .zero, from: TimeSource.continuous.now())
        let first = Task {
            try await Caller.$current.withValue(Caller(user: "ada")) {
                try await Deadline.$current.withValue(passed) { try await inventory.ids(of: "mug", isShown: isShown) }
            }
        }
        try await eventually { inventory.prices.waiting == 1 }
        let second = Task { try await inventory.ids(of: "mug", isShown: isShown) }
        try await eventually { inventory.prices.waiting == 2 }
        first.cancel()
        await #expect(throws: CancellationError.self) { try await first.value }
        inventory.isOpen.send()
        #expect(try await second.value == ["mug"])
        #expect(inventory.calls.withLock { $0.allSatisfy { $0.deadline != passed } })
        #expect(inventory.calls.withLock { $0.allSatisfy { $0.caller == .anonymous } })
    }
}
