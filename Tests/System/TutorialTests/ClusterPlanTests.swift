import ApusGateway
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import ApusCluster

struct ClusterPlanTests {
    private struct Counter: Component {
        static let count = RPCMethod<NoContent, Int>("Counter.Count", .safe, rest: "GET /count")

        static func build(_ app: ComponentContext) {
            app.expose(count, to: .anyone) { _ in 1 }
            app.configure(count, rate: RateLimiter.Configuration(permits: 1))
        }
    }

    private struct Tally: App {
        static let components: [any Component.Type] = [Counter.self]
        static let extensions: [any AppExtension] = [Cluster()]
    }

    private func plan(_ variables: [String: String]) async throws -> RunPlan {
        try await AppVariables(variables).apply { try await RunPlan(Tally.self) }
    }

    @Test func `the gateway has the limits and the trusted proxies of the public port`() async throws {
        let direct = try await plan(["APUS_GATEWAY": "1"])
        #expect(try Cluster().gatewaySettings(for: direct).trustForwarded == false)

        let proxied = try await plan([
            "APUS_GATEWAY": "1", "APUS_TRUSTED_PROXIES": "1", "APUS_MAX_HEADER_BYTES": "65536",
            "APUS_DEREGISTRATION_DELAY_SECONDS": "3",
        ])
        let settings = try Cluster().gatewaySettings(for: proxied)
        #expect(settings.trustForwarded)
        #expect(settings.maxHeaderBytes == 65_536)
        #expect(settings.shutdownDelay == .seconds(3))
        #expect(settings.idleTimeout > .seconds(600))
    }

    /// A stateless process needs a `DATABASE_URL`, which libpq parses.
    @Test(
        .tags(.engines),
        arguments: Tier.cases(
            [
                "APUS_RPC_PORT=9000 APUS_GATEWAY=1", "APUS_MESH_POLICY=policy.yaml APUS_MESH=1",
                "APUS_CORS_ORIGINS=a.example",
            ],
            system: ["APUS_MESH=1 APUS_STATELESS=1", "APUS_CONSOLE_PORT=9000 APUS_STATELESS=1"]))
    func `a variable that cannot take effect is named`(assignments: String) async throws {
        let pairs = assignments.split(separator: " ").map { $0.split(separator: "=").map { String($0) } }
        var variables = [String: String]()
        for pair in pairs { variables[pair[0]] = pair[1] }
        if variables["APUS_STATELESS"] != nil { variables["DATABASE_URL"] = "postgres://localhost/unused" }
        let error = await #expect(throws: AppError.self) { _ = try await plan(variables) }
        #expect(error?.description.hasPrefix("\(pairs[0][0]): ") == true)
    }

    @Test func `a rate limit reaches the other replicas with a certificate`() async throws {
        let data = try TemporaryDirectory()
        defer { withExtendedLifetime(data) {} }
        let settings = try await plan(["APUS_DATA": data.path, "APUS_MESH": "1"]).runtime
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let app = try await AppAssembly(Tally.self, running: Tally.components, settings: settings, logger: logger)
        let hasCertificate = app.contexts[0].parts.limits[0].peers?.settings.mutualTLS != nil
        #expect(hasCertificate)
        await app.runtime.close()
    }
}
