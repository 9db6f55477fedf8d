import ApusGateway
import ApusTraffic
import Logging
import NIOCore

@testable import ApusCluster
@testable import shop

/// A gateway with the routes of the shop.
enum ShopGateway {
    /// - Parameters:
    ///   - ports: those of the instances, which stand for every component.
    ///   - body: gets the gateway's port.
    static func run(before ports: [Int], _ body: (_ port: Int) async throws -> Void) async throws {
        let endpoints = ports.map { UpstreamCluster.Endpoint(host: "127.0.0.1", port: $0) }
        let policy = try await GatewayPolicy(of: Shop.self) { UpstreamCluster(name: $0, source: .fixed(endpoints)) }
        let gateway = Gateway(
            policy: policy, directory: nil, settings: GatewaySettings(port: 0), metrics: nil,
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
        try await withThrowingTaskGroup { group in
            group.addTask { try await gateway.run() }
            try await body(try await gateway.boundAddress.port ?? 0)
            group.cancelAll()
            try? await group.waitForAll()
        }
    }
}
