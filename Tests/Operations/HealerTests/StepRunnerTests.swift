import ApusConfig
import ApusConsole
import ApusCoordination
import ApusHealing
import ApusHosting
import ApusKV
import ApusPrimitives
import Foundation
import Logging
import TestSupport
import Testing

@testable import ApusHealer

/// Runs each step and its revert on a real registry and config center.
struct StepRunnerTests {
    private let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
    private let path = ConfigPath(ConfigScope(application: "payment"), "application.yml")
    private let store: EmbeddedStore
    private let config: ConfigManager
    private let runner: StepRunner

    init() async throws {
        store = EmbeddedStore(time: ManualTime().source, logger: logger)
        config = ConfigManager(store: store, logger: logger)
        try await config.refresh()
        let changeManager = ChangeManager(
            ConsoleSources(store: store, config: config), author: Healer.author, logger: logger)
        runner = StepRunner(deployment: nil, registry: store, changeManager: changeManager)
    }

    private func run(_ steps: HealingStep...) async throws {
        for step in steps {
            try await runner.run(step, reason: "test")
            try await config.refresh()
        }
    }

    /// Returns the handle of the only change that can be rolled back.
    private func handle(_ kind: Cause.Kind) async throws -> String {
        try await config.refresh()
        let changes = try #require(await runner.changeManager.entries(within: .seconds(60))).compactMap(Change.init)
        #expect(changes.map(\.kind) == [kind])
        return try #require(changes.first?.handle)
    }

    @Test func `shedding limits the rate of any host, until it is reverted`() async throws {
        let host = ServiceHost("hello", store: store, settings: HostSettings(), logger: logger) { _ in }
        async let _ = host.run()
        try await run(.set("hello/apus.maxRequestsPerSecond", to: "50"))
        try await eventually { host.currentSettings.rateLimit != nil }
        try await run(.reset("hello/apus.maxRequestsPerSecond", from: "50"))
        try await eventually { host.currentSettings.rateLimit == nil }
    }

    @Test func `a live setting is rolled back and reapplied, unless somebody has changed it since`() async throws {
        let center = ConfigCenter(store: store, namespace: "payment", defaults: ["limit": 1], logger: logger)
        func limit() async throws -> Int {
            try await center.refresh()
            return try center.int("limit")
        }
        try await center.set("limit", to: 2)
        try await center.set("limit", to: 3)
        var handle = try await handle(.setting)
        try await run(.reapply(handle), .rollBack(handle))
        #expect(try await limit() == 2)
        try await run(.reapply(handle), .reapply(handle))
        #expect(try await limit() == 3)

        try await center.set("limit", to: 4)
        handle = try await self.handle(.setting)
        try await center.set("limit", to: 5)
        await #expect(throws: (any Error).self) { try await run(.rollBack(handle)) }
        try await run(.reapply(handle))
        #expect(try await limit() == 5)
    }

    @Test(arguments: [[], ["a: 1"]]) func `a file is rolled back and reapplied`(earlier: [String]) async throws {
        let ada = config.administrator("ada")
        for text in earlier + ["a: 2"] { try await ada.publish(text, to: path) }
        let handle = try await handle(.setting)
        try await run(.rollBack(handle))
        #expect(try ada.file(path)?.text == earlier.first)
        try await run(.reapply(handle), .reapply(handle))
        #expect(try ada.file(path)?.text == "a: 2")
    }

    @Test func `a canary release is stopped and resumed`() async throws {
        let ada = config.administrator("ada")
        try await ada.publish("a: 1", to: path)
        try await ada.publish("a: 2", to: path, gray: GrayRule(percent: 10))
        let handle = try await handle(.canary)
        try await run(.rollBack(handle))
        #expect(try ada.list().map(\.gray) == [nil] && ada.file(path)?.text == "a: 1")
        try await run(.reapply(handle))
        #expect(try ada.list().map(\.gray) == [GrayRule(percent: 10)] && ada.grayFile(path)?.text == "a: 2")
    }

    @Test func `shedding leaves a person's value alone`() async throws {
        let center = ConfigCenter(store: store, namespace: "cart", defaults: ["limit": 1], logger: logger)
        try await run(.set("cart/limit", to: "8"))
        try await center.refresh()
        #expect(try center.int("limit") == 8)
        try await run(.reset("cart/limit", from: "8"))
        try await center.set("limit", to: 5)
        await #expect(throws: HealerError.self) { try await run(.set("cart/limit", to: "8")) }
        try await run(.reset("cart/limit", from: "8"))
        try await center.refresh()
        #expect(try center.int("limit") == 5)
    }

    @Test(arguments: [false, true])
    func `a drain keeps the lease, and reverting it spares an instance that drains itself`(isDraining: Bool)
        async throws
    {
        var instance = ServiceInstance(service: "cart", id: "cart-1", host: "127.0.0.1", port: 1, zone: "west")
        instance.isDraining = isDraining
        try await ServiceRegistry(store: store, logger: logger).register(instance)
        let lease = try await store.get(instance.key)?.lease
        for isOn in [false, true] {
            try await run(.route(Place("cart", "cart-1"), isOn: isOn))
            let entry = try #require(try await store.get(instance.key))
            instance.isDraining = isDraining || !isOn
            #expect(try JSONDecoder().decode(ServiceInstance.self, from: Data(entry.value.array)) == instance)
            #expect(entry.lease == lease)
        }
    }

    @Test func `the public routes of a component belong to its instance, and are drained with it`() async throws {
        let routes = ServiceInstance(service: "user-public", id: "user-public-2", host: "127.0.0.1", port: 1)
        let (registered, own) = (Place(routes.service, routes.id), Place("user", "user-2"))
        var view = SystemView(time: 0)
        #expect(registered.deployed(in: view) == registered)
        view.sizes["user"] = ServiceSize(replicas: 2, maximum: 8)
        #expect(registered.deployed(in: view) == own)

        try await ServiceRegistry(store: store, logger: logger).register(routes)
        try await run(.route(own, isOn: false))
        let entry = try #require(try await store.get(routes.key))
        #expect(try JSONDecoder().decode(ServiceInstance.self, from: Data(entry.value.array)).isDraining)
    }
}
