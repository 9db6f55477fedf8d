import ApusCoordination
import ApusDeployment
import ApusEtcd
import ApusPrimitives
import Foundation
import TestSupport
import Testing

@testable import ApusApp
@testable import ApusCluster
@testable import shop

struct ShopClusterTests {
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory() }

    private func cluster(_ given: [String: String] = [:]) async throws -> LocalCluster {
        var variables = AppVariables(["APUS_DATA": directory.path, "APUS_PORT": "0"].merging(given) { $1 })
        ClusterDefaults().adjust(&variables)
        let plan = try await variables.apply { try await LocalCluster.plan(of: Shop.self) }
        var cluster = try await LocalCluster(plan, as: .shop, apus: "/bin/sh", hasMesh: false)
        cluster.isPartitioned = true
        return cluster
    }

    /// Returns the plan that a process of the cluster derives from its command line.
    private func plan(of role: LocalCluster.Role, in cluster: LocalCluster) async throws -> RunPlan {
        let command = cluster.command(of: role, 2)
        return try await AppVariables(command.environment).apply {
            try await RunPlan(Shop.self, running: Array(command.arguments.dropFirst()))
        }
    }

    @Test func `each process has its name, its port and the nodes, whatever the variables of a single one say`()
        async throws
    {
        let cluster = try await cluster(["APUS_COMPONENTS": "user", "SHOP_NUMBER": "7", "APUS_CONSOLE_PORT": "0"])
        let gateway = try await plan(of: ("gateway", ["gateway"]), in: cluster)
        #expect(gateway.runtime.instances.map(\.id) == ["gateway-2"] && gateway.port.port == cluster.gatewayPorts[1])
        #expect(gateway.runtime.controlPlane?.endpoints == cluster.nodes?.nodes.map(\.url))
        #expect(gateway.runtime.directories == [], "only the cluster has the console")

        #expect(cluster.roles.map(\.name) == ["user", "auth", "dashboard", "shop"])
        let owner = try await plan(of: cluster.roles[3], in: cluster)
        #expect(owner.runtime.instances.map(\.id) == ["cart-2", "inventory-2", "payment-2", "mail-2", "order-2"])
    }

    @Test func `the settings reach the processes by their environment`() async throws {
        let url = "amqp://shop:secret@127.0.0.1/shop"
        let cluster = try await cluster([
            "BROKER_URL": url, "APUS_ENDPOINTS": "a:2379, b:2379", "APUS_USER": "root:a:secret", "ETCD_NAME": "x",
            "SHOP_CARTS": "crdt", "SHOP_CART_LISTEN": "[::1]:7400", "APUS_ZONES": "east,west", "APUS_MESH": "1",
        ])
        #expect(cluster.nodes == nil)
        let command = cluster.command(of: cluster.roles[3], 2)
        #expect(command.arguments == ["run", "mail", "cart", "inventory", "payment", "order"])
        #expect(command.environment["ETCD_NAME"] == nil)
        let cart = try await plan(of: cluster.roles[3], in: cluster)
        #expect(cart.runtime.broker == url && cart.runtime.controlPlane?.user?.password == "a:secret")
        #expect(cart.runtime.host.zone == "west")
        #expect(try ShopSettings(cart.variables).carts?.listen?.description == "[::1]:7400")
        #expect(cart.runtime.instances[0].number == 2, "which takes the next port")
    }

    @Test func `its services stay on the loopback, and it chooses their zones itself`() {
        var variables = AppVariables(["APUS_INTERNAL_HOST": "10.0.0.2", "APUS_ZONE": "west", "APUS_DATA": "data"])
        ClusterDefaults().adjust(&variables)
        #expect(variables.values == ["APUS_DATA": "data"])
    }

    @Test func `its directory is not that of a shop in one process`() {
        var variables = AppVariables()
        ClusterDefaults().adjust(&variables)
        #expect(variables["APUS_DATA"] == "shop-cluster-data")
    }

    @Test func `the second gateway needs a port`() async {
        let error = await #expect(throws: AppError.self) { try await cluster(["APUS_PORT": "65535"]) }
        #expect(error?.description.contains("at most 65534") == true)
    }

    @Test func `an instance that is drained is still probed`() async throws {
        let store = EmbeddedStore(time: ManualTime().source, logger: .silent)
        var instance = ServiceInstance(service: "user-public", id: "user-public-2", host: "127.0.0.1", port: 7)
        instance.isDraining = true
        try await ServiceRegistry(store: store, logger: .silent).register(instance)
        let registry = ServiceDirectory(store: store, logger: .silent)
        let user = try #require(try await cluster().servicePlans(registry: registry).first { $0.name == "user" })
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            group.addTask { try await registry.run() }
            try await registry.waitUntilReady()
            #expect(try user.instance(2).address() == "127.0.0.1:7")
        }
    }
}
