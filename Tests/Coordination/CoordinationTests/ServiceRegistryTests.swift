import ApusCoordination
import ApusKV
import ApusPrimitives
import Logging
import ServiceLifecycle
import TestSupport
import Testing

@Suite struct ServiceRegistryTests {
    let time = ManualTime()
    let store: FaultyStore
    let registry: ServiceRegistry
    let directory: ServiceDirectory
    let order = ServiceInstance(service: "order", id: "order-1", host: "127.0.0.1", port: 4711)
    let cart = ServiceInstance(
        service: "cart", id: "cart-1", host: "127.0.0.1", port: 4712, weight: 50, zone: "b", metadata: ["v": "2"])

    init() {
        store = FaultyStore(EmbeddedStore(time: time.source))
        registry = ServiceRegistry(store: store, time: time.source, logger: .quiet)
        directory = ServiceDirectory(store: store, time: time.source, logger: .quiet)
    }

    /// Lets time pass in small steps until `condition` holds.
    private func pass(_ step: Duration = .milliseconds(250), until condition: () async throws -> Bool) async throws {
        try await eventually {
            if try await condition() { return true }
            time.advance(by: step)
            return false
        }
    }

    private func running(
        _ services: [any Service], _ body: () async throws -> Void
    ) async throws {
        try await withThrowingTaskGroup { group in
            let real = store.real
            group.addTask { try await real.run() }
            for service in services { group.addTask { try await service.run() } }
            try await body()
            group.cancelAll()
            while let result = await group.nextResult() {
                if case .failure(let error) = result { #expect(error is CancellationError) }
            }
        }
    }

    @Test func `what is registered is found, what is deregistered is not`() async throws {
        try await running([directory]) {
            try await directory.waitUntilReady()
            #expect(directory.services.isEmpty)
            try await registry.register(order)
            try await registry.register(cart)
            try await eventually { directory.services == ["cart", "order"] }
            #expect(directory.instances(of: "order") == [order])
            #expect(directory.instances(of: "cart") == [cart])
            #expect(directory.instances(of: "none").isEmpty)
            var moved = order
            moved.port = 9
            try await registry.register(moved)
            try await eventually { directory.instances(of: "order") == [moved] }
            try await registry.deregister(moved)
            try await eventually { directory.instances(of: "order").isEmpty }
            #expect(directory.services == ["cart"])
        }
        #expect(store.real.watcherCount == 0)
    }

    @Test(arguments: [
        ServiceInstance(service: "", id: "a", host: "h", port: 1),
        ServiceInstance(service: "a/b", id: "a", host: "h", port: 1),
        ServiceInstance(service: "a", id: "", host: "h", port: 1),
        ServiceInstance(service: "a", id: "b/c", host: "h", port: 1),
        ServiceInstance(service: "a", id: "b", host: "", port: 1),
        ServiceInstance(service: "a", id: "b", host: "h", port: 0),
        ServiceInstance(service: "a", id: "b", host: "h", port: 65536),
        ServiceInstance(service: "a", id: "b", host: "h", port: 1, weight: -1),
    ])
    func `an invalid instance is rejected`(_ instance: ServiceInstance) async throws {
        await #expect(throws: CoordinationError.self) { try await registry.register(instance) }
        #expect(store.real.revision == Revision(1))
    }

    @Test func `a registration is kept alive, and ends without it`() async throws {
        // A long time to live, so that a slow machine does not miss a keep-alive while the clock runs.
        let registry = ServiceRegistry(store: store, leaseTTLSeconds: 1_000, time: time.source, logger: .quiet)
        try await registry.register(order)
        let lease = try #require(store.real.snapshot.leases.first)
        try await running([directory]) {
            try await directory.waitUntilReady()
            try await withThrowingTaskGroup { group in
                group.addTask { try await registry.run() }
                let end = time.now + .seconds(4_000)
                try await pass(.seconds(3)) {
                    // The store, the directory and the registry: the clock must not outrun the keep-alive.
                    try await time.waitForSleepers(3)
                    return time.now >= end
                }
                #expect(store.real.snapshot.leases.map(\.id) == [lease.id])
                #expect(directory.instances(of: "order") == [order])
                group.cancelAll()
                while await group.nextResult() != nil {}
            }
            try await pass(.seconds(3)) { directory.instances(of: "order").isEmpty }
        }
    }

    @Test func `a lost lease is replaced and everything registered again`() async throws {
        try await running([registry, directory]) {
            try await registry.register(order)
            try await registry.register(cart)
            let lease = try #require(store.real.snapshot.leases.first)
            #expect(store.real.snapshot.leases.count == 1)
            // The loss shows only if the directory had both, and the registry sleeps until the clock moves.
            try await eventually { directory.services == ["cart", "order"] }
            try await time.waitForSleepers(3)
            try await store.real.revokeLease(lease.id)
            try await eventually { directory.services.isEmpty }
            try await pass {
                try await time.waitForSleepers(3)
                return directory.services == ["cart", "order"]
            }
            try await eventually { registry.isRegistered(order) && registry.isRegistered(cart) }
            #expect(store.real.snapshot.leases.count == 1)
        }
    }

    @Test func `an entry that was removed by hand comes back`() async throws {
        try await running([registry]) {
            try await registry.register(order)
            try await store.real.delete(order.key)
            try await pass { try await store.real.get(order.key) != nil }
        }
    }

    @Test func `a store that is down at first gets the registration later, as does the directory`() async throws {
        try await running([registry, directory]) {
            try await registry.register(cart)
            try await eventually { directory.services == ["cart"] }
            store.setUnavailable(true)
            try await registry.register(order)
            #expect(!registry.isRegistered(order))
            try await pass { directory.freshness == .lastKnown }
            #expect(directory.services == ["cart"])
            store.setUnavailable(false)
            try await pass { directory.services == ["cart", "order"] && directory.freshness == .live }
        }
    }

    @Test func `a store that lost its data gets everything again, and no instance is missed`() async throws {
        // The grace period is so long that nothing can expire.
        let directory = ServiceDirectory(store: store, graceSeconds: 1_000_000, time: time.source, logger: .quiet)
        try await running([registry, directory]) {
            try await registry.register(order)
            try await eventually { directory.services == ["order"] }
            store.replace(with: EmbeddedStore(time: time.source))
            var gaps = 0
            try await pass {
                if directory.services.isEmpty { gaps += 1 }
                return try await store.real.get(order.key) != nil && directory.freshness == .live
            }
            try await eventually { directory.instances(of: "order") == [order] }
            #expect(gaps == 0)
        }
    }

    @Test func `an instance that stays missing after an outage is dropped after its grace`() async throws {
        try await store.real.put(order.key, Bytes(#"{"service":"order","id":"order-1","host":"h","port":1}"#))
        try await running([directory]) {
            try await directory.waitUntilReady()
            #expect(directory.instances(of: "order").first?.weight == 100)
            store.replace(with: EmbeddedStore(time: time.source))
            try await eventually {
                // Only while the directory waits to try again, as the third sleeper: the grace begins with its list.
                if time.sleeperCount >= 3 { time.advance(by: .milliseconds(250)) }
                return directory.freshness == .live && store.real.watcherCount == 1
            }
            #expect(directory.services == ["order"])
            let listed = time.now
            try await pass { directory.services.isEmpty }
            #expect(time.now - listed >= .seconds(9))
        }
    }

    @Test func `a store that comes back empty before the watch is set up is noticed`() async throws {
        try await store.real.put(order.key, Bytes(#"{"service":"order","id":"order-1","host":"h","port":1}"#))
        store.losesDataBeforeNextWatch(EmbeddedStore(time: time.source))
        try await running([directory]) {
            try await directory.waitUntilReady()
            #expect(directory.services == ["order"])
            try await pass { directory.services.isEmpty }
        }
    }

    @Test func `a deletion during an outage is seen after it, without grace`() async throws {
        let directory = ServiceDirectory(store: store, graceSeconds: 1_000_000, time: time.source, logger: .quiet)
        try await running([directory]) {
            // So that the entry comes by the watch: only a watch that was set up is replayed.
            try await directory.waitUntilReady()
            try await registry.register(order)
            try await eventually { directory.services == ["order"] }
            store.setUnavailable(true)
            try await store.real.delete(order.key)
            store.setUnavailable(false)
            try await pass { directory.services.isEmpty }
        }
    }

    @Test func `a watch that fell behind a compaction begins again`() async throws {
        try await running([directory]) {
            try await registry.register(order)
            try await eventually { directory.services == ["order"] }
            store.setUnavailable(true)
            for index in 0..<10 { try await store.real.put("other", Bytes("\(index)")) }
            try await store.real.delete(order.key)
            try await store.real.put(cart.key, #"{"service":"cart","id":"cart-1","host":"h","port":1}"#)
            try await store.real.compact(at: store.real.revision)
            store.setUnavailable(false)
            try await pass { directory.services.contains("cart") }
            try await pass { directory.services == ["cart"] }
        }
    }

    @Test func `a registration that the store rejects blocks no other`() async throws {
        var huge = cart
        huge.metadata = ["x": String(repeating: "x", count: 2_000_000)]
        // While the store is unavailable, the registry cannot know that the registration will be rejected.
        store.setUnavailable(true)
        try await registry.register(huge)
        store.setUnavailable(false)
        try await registry.register(order)
        #expect(registry.isRegistered(order))
        let error = await #expect(throws: CoordinationError.self) { try await registry.register(huge) }
        #expect(error?.code == .invalidRequest)
        #expect(!registry.isRegistered(huge))
        try await registry.register(cart)
        #expect(registry.isRegistered(cart))
    }

    @Test func `another process that took an identifier over keeps it`() async throws {
        // Nothing renews this lease, so it must outlast the test on a busy machine.
        let twin = ServiceRegistry(store: store, leaseTTLSeconds: 1_000, time: time.source, logger: .quiet)
        var successor = order
        successor.port = 5000
        try await running([registry, directory]) {
            try await registry.register(order)
            try await twin.register(successor)
            // Neither its keep-alive nor its end touches what is no longer its own.
            try await pass { !registry.isRegistered(order) }
            try await registry.deregister(order)
            #expect(try await store.real.get(order.key) != nil)
            // The directory learns of it asynchronously.
            try await eventually { directory.instances(of: "order") == [successor] }
        }
    }

    @Test func `graceful shutdown removes the registrations immediately`() async throws {
        let group = ServiceGroup(
            configuration: ServiceGroupConfiguration(services: [.init(service: registry)], logger: .quiet))
        try await withThrowingTaskGroup { tasks in
            tasks.addTask { try await group.run() }
            try await registry.register(order)
            try await time.waitForSleepers()
            await group.triggerGracefulShutdown()
            try await tasks.waitForAll()
        }
        #expect(try await store.real.list(prefix: ServiceInstance.keyPrefix).count == 0)
        #expect(store.real.snapshot.leases.isEmpty)
    }

    @Test(arguments: [
        "not json", "{}", #"{"service":"x","id":"other","host":"h","port":1}"#,
        #"{"service":"x","id":"bad","host":"h","port":99999}"#,
    ])
    func `an entry that is not an instance is skipped`(_ value: String) async throws {
        try await store.real.put(ServiceInstance.keyPrefix + "x/bad", Bytes(value))
        try await running([directory]) {
            try await directory.waitUntilReady()
            #expect(directory.services.isEmpty)
            try await registry.register(order)
            try await eventually { directory.services == ["order"] }
        }
    }

    @Test func `change notifications are coalesced for a slow consumer`() async throws {
        try await running([directory]) {
            try await directory.waitUntilReady()
            var changes = directory.changes().makeAsyncIterator()
            for port in 1...200 {
                var instance = order
                instance.port = port
                try await registry.register(instance)
            }
            try await eventually { directory.instances(of: "order").first?.port == 200 }
            var notices = 0
            while directory.instances(of: "order").first?.port != 200 || notices == 0 {
                await changes.next()
                notices += 1
            }
            #expect(notices == 1)
        }
    }

    @Test func `a cancelled wait for the first list ends`() async throws {
        let waiter = Task { try await directory.waitUntilReady() }
        waiter.cancel()
        await #expect(throws: CancellationError.self) { try await waiter.value }
    }
}

extension Logger {
    /// Logs nothing, because the tests expect the faults that would be logged.
    static let quiet = Logger(label: "test", factory: { _ in SwiftLogNoOpLogHandler() })
}
