import ApusDeployment
import ApusPrimitives
import ApusRPC
import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import TestTiers
import Testing

@testable import shop

extension LiveTests {
    /// The shop as many processes, each of which dies by `kill -9` while customers order.
    @Suite(.tags(.prove, .alone)) struct ClusterTests {
        static let customers = 6

        @Test(.timeLimit(.minutes(10)), arguments: LiveShop.provedVariants)
        func `every kind of process is killed during a sale, and the auditor sees no breach`(variant: [String: String])
            async throws
        {
            let cluster = try await LiveCluster(environment: variant)
            let nodes = cluster.nodes
            let page = try #require(cluster.url(of: "dashboard-2"))
            try await load(cluster, "cluster") { record in
                let leader = try await Self.leader(of: nodes.map(\.url))
                for index in nodes.indices.prefix(Search.count(2, of: 3)) {
                    try await Self.disturbing(record) {
                        try await cluster.kill(nodes[(leader + index) % nodes.count].name)
                    }
                }
                let others = ["user", "auth", "dashboard", "gateway"].flatMap {
                    ["\($0)-1", "\($0)-2"].prefix(Search.count(1, of: 2))
                }
                // If the first does not own the partition, the second does.
                for name in ["shop-1", "shop-2"] + others where name != "dashboard-2" {
                    // The stock is so low that orders compete for it during each kill.
                    _ = try await Customer.retrying {
                        try await Customer.call(
                            .shared, .PUT, "\(page)/internal/stock/first-light-print", body: ["available": 3])
                    }
                    try await record.waitForResponses(10)
                    try await cluster.kill(name)
                }
                try await cluster.kill("dashboard-2")
            }
            try await eventually {
                try await Customer.call(.shared, .GET, "\(cluster.gatewayURLs[0])/sale").text.contains(
                    "Reconciliation passed")
            }
            for name in ["shop-1", "shop-2"] {
                #expect(try !cluster.log(of: name).contains("reconciliation failed"))
            }
            try await Mails.check(in: cluster.data)
            try await checkLiveSetting(cluster)
            #expect(try await cluster.end(SIGINT) == 0, "\(cluster.log)")
            try await checkEnd(of: cluster)
        }

        /// Uses external servers, and also checks that no process is left when the supervisor itself is killed.
        @Test(.timeLimit(.minutes(5)))
        func `it runs on etcd and PostgreSQL, and a sale outlasts the death of owner and database`()
            async throws
        {
            let etcd = try await EtcdServer(.etcd(), count: 3)
            let server = try await PostgresServer()
            let cluster = try await LiveCluster(arguments: [
                "--endpoints", etcd.endpointList, "--database", server.url(),
            ])
            #expect(cluster.nodes.isEmpty)
            try await load(cluster, "cluster on etcd") { record in
                let leader = etcd.members[try await Self.leader(of: etcd.endpoints)]
                try await Self.disturbing(record) {
                    try await leader.kill()
                    try await record.waitForResponses(10)
                    try leader.start()
                    try await leader.waitUntilReady()
                }
                try await server.kill()
                try await server.start()
                for member in ["shop-2", "gateway-1"] {
                    try await record.waitForResponses(10)
                    try await cluster.kill(member)
                }
                try await Self.killDuringSale(cluster, server, record)
            }
            _ = try await cluster.end(SIGKILL)
            try await checkEnd(of: cluster, "--database", server.url())
            try await server.stop()
        }

        @Test(.timeLimit(.minutes(5)))
        func `it is scaled, restarted and partitioned while customers order`() async throws {
            let cluster = try await LiveCluster(arguments: ["--chaos"])
            let (supervisor, timeout) = (SupervisorClient(folder: cluster.data), Duration.seconds(120))
            try await load(cluster, "cluster under an operator") { record in
                for (name, count) in [("shop", 3), ("shop", 2), ("user", 1)] {
                    try await supervisor.scale(name, to: count)
                    #expect(try await supervisor.settled(name, within: timeout).instances.count == count)
                    try await record.waitForResponses(10)
                }
                for name in ["shop", "gateway"] {
                    let paused = try cluster.process(of: "\(name)-1")
                    kill(paused, SIGSTOP)
                    try await supervisor.restart(instance: "\(name)-1", force: name == "gateway")
                    #expect(try await supervisor.settled(name, within: timeout).instances[0].process != paused)
                }
                // The other process owns the partition now.
                let probe = Probe.http(try #require(cluster.url(of: "shop-2")) + "/livez")
                for fault in [ChaosFault.cut(.inbound), .cut(.outbound), .delay(.seconds(1))] {
                    try await supervisor.withFault(fault, on: ["shop-2"], for: timeout) {
                        #expect(await probe.failure(within: .milliseconds(500)) != nil, "\(fault)")
                    }
                    #expect(await probe.failure(within: timeout) == nil, "\(fault)")
                }
            }
            #expect(try await supervisor.service("shop").instances[1].restarts == 0)
            #expect(try await cluster.end(SIGINT) == 0, "\(cluster.log)")
            try await checkEnd(of: cluster)
        }

        /// Kills both possible owners of the partition, and PostgreSQL with them, while orders compete for a few units.
        private static func killDuringSale(_ cluster: LiveCluster, _ server: PostgresServer, _ record: Record)
            async throws
        {
            let page = try #require(cluster.url(of: "dashboard-1"))
            for _ in 0..<Search.count(1, of: 4) {
                _ = try await Customer.retrying {
                    try await Customer.call(
                        .shared, .PUT, "\(page)/internal/stock/first-light-print", body: ["available": 3])
                }
                // Wait until a reservation is between its try and its confirm or cancel.
                try await eventually {
                    try await server.sql("SELECT COUNT(*) FROM shop_inventory.reservations WHERE state = 'held'") != "0"
                }
                async let first: Void = cluster.kill("shop-1")
                async let second: Void = cluster.kill("shop-2")
                try await server.kill()
                try await server.start()
                _ = try await (first, second)
                try await record.waitForResponses(10)
            }
        }

        /// Runs `body` while customers order at both gateways, and then checks every acknowledged order.
        private func load(
            _ cluster: LiveCluster, _ title: String, _ body: @escaping @Sendable (Record) async throws -> Void
        ) async throws {
            let seed = Search.seed(0xC105)
            var random = SeededRandom(seed: seed)
            let client = HTTPClient(eventLoopGroupProvider: .singleton)
            let record = Record()
            do {
                let page = try #require(cluster.url(of: "dashboard-1"))
                try await Operator(client: client, url: "\(page)/internal/settings").makeSignUpCheap()
                let customers = try await withThrowingTaskGroup(of: Customer.self) { group in
                    for number in 0..<Self.customers {
                        let gateways = GatewayPool(cluster.gatewayURLs, first: number)
                        group.addTask { try await Customer("\(number)", client: client, gateways: gateways) }
                    }
                    return try await group.reduce(into: []) { $0.append($1) }
                }
                try await withThrowingTaskGroup(of: Void.self) { group in
                    for customer in customers {
                        let shopper = Shopper(customer: customer, record: record, random: random.split())
                        group.addTask { try await shopper.shop() }
                    }
                    try await record.waitForResponses(30)
                    try await body(record)
                    try await record.waitForResponses(30)
                    record.finish()
                    try await group.waitForAll()
                }
                let outcomes = try await record.check(customers, title)
                #expect(outcomes["approves confirmed", default: 0] > 10)
                #expect(customers.contains { $0.gateways.failovers > 0 }, "nobody had to use the other gateway")
            } catch {
                Issue.record("seed \(seed): \(error)\n\(cluster.output)\n\(cluster.log)")
            }
            try await client.shutdown()
        }

        /// Checks that a setting changed on the dashboard takes effect in another process.
        private func checkLiveSetting(_ cluster: LiveCluster) async throws {
            let page = try #require(try cluster.log(of: "dashboard-2").matches(of: /dashboard-2 +(http\S+)/).last?.1)
            let admin = Operator(client: HTTPClient.shared, url: "\(page)/internal/settings")
            let customer = try await Customer(
                "late", client: HTTPClient.shared, gateways: GatewayPool(cluster.gatewayURLs))
            #expect(try await admin.set("order", "accepting", to: .bool(false)).status == 200)
            try await eventually {
                try await customer.order(card: TestCard.approves.rawValue, key: "late").text.contains("order.accepting")
            }
            #expect(try await admin.reset("order", "accepting").status == 200)
        }

        /// Checks that no process is left and that the audit passes.
        private func checkEnd(of cluster: LiveCluster, _ flags: String...) async throws {
            try await eventually { cluster.processes.allSatisfy { kill($0, 0) != 0 } }
            let audit = try await LiveShop.run(["audit", "--data", cluster.data] + flags)
            #expect(audit.status == 0, "\(audit.output)")
        }

        /// Runs `body` as an outage of the control plane, during which a logout may not reach every service.
        private static func disturbing(_ record: Record, _ body: () async throws -> Void) async throws {
            try await record.waitForResponses(10)
            record.disturb()
            try await body()
            try await record.waitForResponses(10)
            record.disturb()
        }

        /// Returns the index of the leader.
        private static func leader(of urls: [String]) async throws -> Int {
            struct Status: Decodable {
                struct Header: Decodable {
                    let member: String

                    enum CodingKeys: String, CodingKey {
                        case member = "member_id"
                    }
                }

                let header: Header
                let leader: String?
            }
            var found: Int?
            try await eventually {
                for (index, url) in urls.enumerated() {
                    let response = try await Customer.call(
                        HTTPClient.shared, .POST, "\(url)/v3/maintenance/status", body: [String: String]())
                    let status = try response.decode(Status.self)
                    if status.leader == status.header.member { found = index }
                }
                return found != nil
            }
            return found ?? 0
        }
    }
}

extension Record {
    /// Waits for `count` more responses, which shows that the load continues.
    func waitForResponses(_ count: Int) async throws {
        let goal = responses + count
        try await eventually { self.responses >= goal }
    }
}
