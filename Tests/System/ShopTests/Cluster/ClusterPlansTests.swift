import ApusCoordination
import ApusDeployment
import Logging
import TestSupport
import Testing

@testable import shop

struct ClusterPlansTests {
    @Test func `an instance that is drained is still probed`() async throws {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let store = EmbeddedStore(time: ManualTime().source, logger: logger)
        var instance = ServiceInstance(service: "cart", id: "cart-2", host: "127.0.0.1", port: 7)
        instance.isDraining = true
        try await ServiceRegistry(store: store, logger: logger).register(instance)
        let directory = ServiceDirectory(store: store, logger: logger)
        let cluster = try ShopCluster(
            ClusterSettings(flags: .init(data: "/data"), environment: [:]).common,
            programs: (shop: "/bin/shop", apus: "/bin/apus"), nodePorts: .init(clients: [1], peers: [2]),
            gatewayPorts: [3, 4], environment: [:])
        let cart = try #require(
            cluster.servicePlans(directory: directory, hasEventLog: false).first { $0.name == "cart" })
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            group.addTask { try await directory.run() }
            try await directory.waitUntilReady()
            #expect(try cart.instance(2).address() == "127.0.0.1:7")
        }
    }
}
