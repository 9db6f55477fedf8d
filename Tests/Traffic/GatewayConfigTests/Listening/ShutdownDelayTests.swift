import ApusGatewayConfig
import ApusObservability
import Logging
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusGateway

struct ShutdownDelayTests {
    @Test(arguments: ["1h", "20ms"])
    func `during the shutdown delay, the gateway is not ready and still serves`(delay: String) async throws {
        let app = try await Backend("app")
        let read = try configuration(["admin: 9000\nlimits: {shutdownDelay: \(delay)}\nroutes: [{to: app}]"])
        let gateway = Gateway(
            routing: Routing(read.policy), instances: { _ in [app.instance] }, settings: read.testSettings,
            metrics: nil,
            health: HealthRegistry(), logger: .discarding)
        let group = ServiceGroup(services: [gateway], logger: .discarding)
        async let ended: Void = group.run()
        #expect(try await gateway.ask("/readyz", on: "admin").status == 200)
        await group.triggerGracefulShutdown()
        guard delay == "1h" else { return try await ended }
        try await eventually { try await gateway.ask("/readyz", on: "admin").status == 503 }
        #expect(try await gateway.ask("/livez", on: "admin").status == 200)
        #expect(try await gateway.ask("/").bodyText == "app")
    }
}
