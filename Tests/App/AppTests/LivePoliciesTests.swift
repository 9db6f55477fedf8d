import ApusApp
import ApusCoordination
import ApusKV
import ApusPrimitives
import Logging
import TestSupport
import Testing

/// Policies follow the config center, and an invalid setting changes nothing.
@Suite struct LivePoliciesTests {
    /// Records the log lines.
    private final class Lines: Sendable {
        let texts = Locked<[String]>([])

        var logger: Logger {
            Logger(label: "test") { _ in LogRecorder(texts) { "\($0.level) \($0.line)" } }
        }
    }

    private func whileRunning(
        _ names: [String], _ body: (EmbeddedStore, LivePolicies, Lines) async throws -> Void
    ) async throws {
        let (store, lines) = (EmbeddedStore(), Lines())
        let policies = LivePolicies(store: store, names: names, logger: lines.logger)
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await store.run() }
            group.addTask { try await policies.run() }
            try await policies.center.waitUntilReady()
            try await body(store, policies, lines)
            group.cancelAll()
        }
    }

    @Test func `the setting of a service applies over that of all`() async throws {
        try await whileRunning(["all", "payment"]) { store, policies, _ in
            let seen = Locked(ResiliencePolicy.Configuration.off)
            policies.add("payment", over: "all", builtIn: .off) { new in seen.withLock { $0 = new } }
            try await store.put("apus/config/resilience/payment", #"{"deadlineMilliseconds": 250}"#)
            try await store.put("apus/config/resilience/all", #"{"deadlineMilliseconds": 900, "breaker": {}}"#)
            try await eventually { seen.withLock { $0.breaker != nil && $0.deadline == .milliseconds(250) } }
            try await store.put("apus/config/resilience/payment", "")
            try await eventually { seen.withLock { $0.breaker != nil && $0.deadline == .milliseconds(900) } }
        }
    }

    @Test func `a stored setting applies immediately, and the policy keeps its state`() async throws {
        try await whileRunning(["payment"]) { store, policies, _ in
            let policy = ResiliencePolicy("payment", .init(breaker: .init(minimumCalls: 4)))
            policies.add(policy, as: "payment")
            for _ in 0..<3 { try? await policy.run { _ in throw Failure() } }
            // The three failures stay in the window, so one more opens the breaker for the new duration.
            try await store.put(
                "apus/config/resilience/payment", #"{"breaker": {"minimumCalls": 4, "openMilliseconds": 77000}}"#)
            try await eventually { policy.configuration.breaker?.openFor == .seconds(77) }
            try? await policy.run { _ in throw Failure() }
            #expect(Self.isOpen(policy))
            // A part that the setting omits returns to its built-in value, and does not keep the earlier setting.
            try await store.put("apus/config/resilience/payment", #"{"deadlineMilliseconds": 250}"#)
            try await eventually { policy.configuration.deadline == .milliseconds(250) }
            #expect(policy.configuration.breaker == .init(minimumCalls: 4))
            #expect(Self.isOpen(policy))
            _ = try await store.delete(.init(.key("apus/config/resilience/payment")))
            try await eventually { policy.configuration.deadline == nil }
        }
    }

    @Test(arguments: [
        (#"{"breaker": {"openMilliseconds": -5}}"#, "breaker.openMilliseconds"), (#"{"braker": {}}"#, "braker"),
        (#"{"bulkhead": 7}"#, "bulkhead"), ("[]", ""), ("{", ""), ("fast please", ""),
    ])
    func `an invalid setting is logged, and the previous one stays`(setting: String, named: String) async throws {
        try await whileRunning(["payment", "cart"]) { store, policies, lines in
            let (payment, cart) = (ResiliencePolicy("payment", .off), ResiliencePolicy("cart", .off))
            policies.add(payment, as: "payment")
            policies.add(cart, as: "cart")
            try await store.put("apus/config/resilience/payment", #"{"deadlineMilliseconds": 100}"#)
            try await eventually { payment.configuration.deadline == .milliseconds(100) }
            try await store.put("apus/config/resilience/payment", .init(setting))
            try await eventually { lines.texts.withLock { $0 }.contains { $0.hasPrefix("error") } }
            let line = lines.texts.withLock { $0 }.first { $0.hasPrefix("error") } ?? ""
            #expect(line.contains("policy=payment") && (named.isEmpty || line.contains(named)), "\(line)")
            #expect(payment.configuration.deadline == .milliseconds(100))
            let message = try #require(policies.validationError(of: setting, for: "payment"))
            #expect(named.isEmpty || message.contains(named), "\(message)")
            // The other policies still follow their settings.
            try await store.put("apus/config/resilience/cart", #"{"deadlineMilliseconds": 5}"#)
            try await eventually { cart.configuration.deadline == .milliseconds(5) }
        }
    }

    @Test func `a policy that is added later gets the current setting`() async throws {
        try await whileRunning(["cart-host"]) { store, policies, _ in
            let first = ResiliencePolicy("cart host", .off)
            policies.add(first, as: "cart-host")
            try await store.put("apus/config/resilience/cart-host", #"{"deadlineMilliseconds": 100}"#)
            try await eventually { first.configuration.deadline == .milliseconds(100) }
            let second = ResiliencePolicy("cart host", .off)
            policies.add(second, as: "cart-host")
            #expect(second.configuration.deadline == .milliseconds(100))
        }
    }

    private struct Failure: Error {}

    private static func isOpen(_ policy: ResiliencePolicy) -> Bool {
        if case .open = policy.snapshot().breaker { true } else { false }
    }
}
