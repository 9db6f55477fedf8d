import ApusChannels
import ApusConfig
import ApusCoordination
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct ConsoleBrowserTests {
    @Test(.tags(.prove)) func `an operator sees health and locks, publishes and rolls back in Chromium`() async throws {
        try await ConsoleBench.run { bench in
            try await populate(&bench)
            let holder = try await claimLock(as: "order-1", in: bench.store)
            let waiter = try await claimLock(as: "order-2", in: bench.store)
            defer { waiter.cancel() }

            let script = ForeignProgram.tests.appending(path: "System/Peers/Dialects/console_operator.py").path
            let browser = try BackgroundProgram([
                "python3", "-B", script, "\(bench.port)", TestSecret.value, bench.token,
            ])
            try await eventually(within: .seconds(900)) {
                if browser.output.contains("watching the locks") { holder.cancel() }
                return !browser.isRunning
            }
            try #require(browser.output.contains("finished"), "\(browser.output)")

            #expect(
                try await bench.admin.history(of: ConsoleBench.file).map(\.action) == [.rollback, .publish, .publish])
            #expect(
                try await bench.admin.file(ConsoleBench.file, version: 2)?.text == "limit: 200\nbanner: Grüße & <b>\n")
            #expect(try bench.published == ConsoleBench.text)
        }
    }

    private func populate(_ bench: inout ConsoleBench) async throws {
        for (service, number) in [("cart", 1), ("order", 1), ("order", 2), ("payment", 1), ("payment", 2)] {
            var instance = ServiceInstance(
                service: service, id: "\(service)-\(number)", host: "127.0.0.1", port: 9000 + number,
                zone: "eu-\(number)",
                metadata: ["version": "1.4.\(number)"])
            instance.health = ["payment-2": .critical, "cart-1": .warning][instance.id] ?? .passing
            instance.isDraining = instance.id == "order-2"
            instance.tags = service == "cart" ? ["<img src=x>"] : []
            try await bench.register(instance)
        }
        let keys = ConfigPath(ConfigScope(namespace: "finance", application: "payment"), "keys.properties")
        try await bench.admin.publish("password=hunter2", to: keys, secret: true)
        try await bench.signIn("ada", [.read], in: "finance")
        _ = try await bench.admin.grant([.edit], in: "console", to: "ada")
    }

    /// Holds the lock, or waits for it, until the task is cancelled.
    private func claimLock(as holder: String, in store: EmbeddedStore) async throws -> Task<Void, any Error> {
        let locks = LockClient(store: store, holder: holder, time: ManualTime().source, logger: ConsoleBench.logger)
        let task = Task {
            try await locks.mutex("nightly-report").withLock { _ in try await Signal<Void>().value }
        }
        try await eventually {
            try await store.locks().flatMap { $0.holders + $0.waiters }.contains { $0.holder == holder }
        }
        return task
    }
}
