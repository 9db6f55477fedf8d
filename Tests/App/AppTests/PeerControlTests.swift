import ApusCoordination
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp

/// The policies and faults of the calls between the components of a running application.
struct PeerControlTests {
    private struct Scarce: Component {
        static let ask = RPCMethod<NoContent, Int>("Scarce.Ask")
        static let callPolicy = ResiliencePolicy.Configuration(
            deadline: .seconds(60), rateLimit: RateLimiter.Configuration(permits: 1, per: .seconds(3600)))

        static func build(_ app: ComponentContext) { app.serve(ask) { _ in 1 } }
    }

    private struct Plenty: Component {
        static let ask = RPCMethod<NoContent, Int>("Plenty.Ask")

        static func build(_ app: ComponentContext) { app.serve(ask) { _ in 2 } }
    }

    private struct Market: App {
        static let components: [any Component.Type] = [Scarce.self, Plenty.self]
    }

    private func running(with variables: [String: String], _ body: (AppRuntime) async throws -> Void) async throws {
        let data = try TemporaryDirectory()
        defer { withExtendedLifetime(data) {} }
        let settings = try AppEnvironment(of: Market.name, variables.merging(["APUS_DATA": data.path]) { $1 })
            .runtime(for: ["scarce", "plenty"])
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let app = try await AppAssembly(Market.self, running: Market.components, settings: settings, logger: logger)
        let group = ServiceGroup(services: app.services, logger: logger)
        async let ended: Void = group.run()
        try await app.runtime.waitUntilReady()
        try await body(app.runtime)
        await group.triggerGracefulShutdown()
        try await ended
        await app.runtime.close()
    }

    @Test func `a policy applies only to the calls to its component, until an operator changes it`() async throws {
        try await running(with: [:]) { runtime in
            let (scarce, plenty) = (runtime.context().peer(Scarce.self), runtime.context().peer(Plenty.self))
            #expect(try await scarce.call(Scarce.ask) == 1)
            await #expect(throws: Problem.self) { try await scarce.call(Scarce.ask) }
            for _ in 1...2 { #expect(try await plenty.call(Plenty.ask) == 2) }

            _ = try await runtime.policies?.center.set("scarce", to: .string(#"{"rateLimit": false}"#))
            try await eventually { (try? await scarce.call(Scarce.ask)) == 1 }
            #expect(try await scarce.call(Scarce.ask) == 1)
            #expect(runtime.faults == nil)
        }
    }

    @Test func `with APUS_FAULTS, an operator makes one component fail and recover`() async throws {
        try await running(with: ["APUS_FAULTS": "1"]) { runtime in
            let (scarce, plenty) = (runtime.context().peer(Scarce.self), runtime.context().peer(Plenty.self))
            let faults = try #require(runtime.faults)
            #expect(try await plenty.call(Plenty.ask) == 2)

            try await faults.center.set("plenty", to: .string(#"{"failShare": 1}"#))
            try await eventually { (try? await plenty.call(Plenty.ask)) == nil }
            #expect(try await scarce.call(Scarce.ask) == 1)

            try await faults.center.set("plenty", to: .string(""))
            try await eventually { (try? await plenty.call(Plenty.ask)) == 2 }
        }
    }

    @Test(arguments: ["APUS_MESH", "APUS_GATEWAY", "APUS_CONSOLE_PORT"])
    func `a variable of the cluster extension is an error without it`(name: String) {
        let error = #expect(throws: AppError.self) {
            _ = try AppEnvironment(of: Market.name, [name: "1"]).runtime(for: ["plenty"])
        }
        #expect(error?.description.hasPrefix("\(name): add `Cluster()`") == true)
    }
}
