import ApusApp
import ApusPrimitives
import AsyncHTTPClient
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import shop

@Suite(.tags(.system)) struct ManifestTests {
    @Test(arguments: ["one-node", "production"])
    func `an overlay is valid, and its selectors find their pods`(overlay: String) async throws {
        let versions = Search.isWhole ? ["1.25", "1.28", "1.31", "1.34"] : ["1.31"]
        try await ForeignProgram(["python3", Workload.script, "check", overlay] + versions).run()
    }

    @Test func `the production overlay has one kind of owner, whose settings the shop accepts`() async throws {
        let workloads = try await Workload.all(of: "production")
        let parts = ["auth", "dashboard", "gateway", "owner", "user"]
        #expect(workloads.map(\.name).sorted() == ["control-plane"] + parts.map { "shop-\($0)" })
        let owner = try #require(workloads.first { $0.name == "shop-owner" })
        let literals = owner.environment.filter { !$0.value.hasPrefix("$(") }
        let plan = try await ShopStart.plan([], literals)
        #expect(plan.parts == ["cart", "inventory", "payment", "mail", "order"])
        #expect(plan.runtime.instances[0].port == owner.readinessProbe.port)
    }

    /// By default this uses the overlay for one node. `make prove` uses the production overlay, with all faults.
    @Test(.tags(.prove, .heavy), .timeLimit(.minutes(20)))
    func `no accepted order is lost on the journey of the manifests`() async throws {
        try await journey(of: Search.isWhole ? "production" : "one-node") { cluster, record in
            if Search.isWhole {
                try await disturb(cluster, record)
            } else {
                try await cluster.roll("shop-owner")
            }
        }
    }

    @Test(.tags(.prove, .heavy), .enabled(if: Search.isWhole), .timeLimit(.minutes(20)))
    func `no accepted order is lost while partitions move between pods`() async throws {
        try await journey(of: "production") { cluster, record in
            record.disturb()
            try await cluster.pods(of: "shop-owner")[0].execute(["shop", "reshard", "--to", "2"])
            try await cluster.roll("shop-owner")
            try await cluster.kill(node: 0) { try await record.waitForResponses(60) }
        }
    }

    /// Applies an overlay, runs `disturbance` while buyers order, and audits the data.
    private func journey(
        of overlay: String, disturbance: (PodCluster, Record) async throws -> Void
    ) async throws {
        try await PodCluster.isolated {
            let cluster = try await PodCluster(overlay)
            do {
                cluster.images["control-plane"] = Self.earlierRelease
                try await cluster.apply()
                // The private port takes the secret only from its own pod.
                let page = try #require(cluster.pods(of: "shop-dashboard").first)
                for (key, value) in [("scrypt_log2_n", 10), ("scrypt_p", 1)] {
                    try await page.execute([
                        "curl", "-sfX", "PUT", "--oauth2-bearer", TestSecret.value, "--json", #"{"value":\#(value)}"#,
                        "http://\(page.address):8080/internal/settings/user/\(key)",
                    ])
                }
                try await Shopper.crowd(of: 3, at: cluster.gatewayPool, settings: nil, seed: Search.seed(0x8E75)) {
                    record, _ in
                    try await record.waitForResponses(30)
                    try await disturbance(cluster, record)
                    try await record.waitForResponses(30)
                }
                // Some mails may be missing, because a lost node loses its volumes.
                let volumes = cluster.pods(of: "shop-owner").map { cluster.volume("data", of: $0.name) }
                try await eventually { try volumes.contains { try !Mails.names(in: $0).isEmpty } }
                try await cluster.delete(
                    cluster.workloads.filter { $0.name != "control-plane" }.flatMap { cluster.pods(of: $0.name) })
                try await LiveShop.expect(0, "is consistent", "audit", "--database", cluster.database.url())
            } catch {
                Issue.record("\(error)\n\(cluster.logs)")
            }
        }
    }

    /// `APUS_BEFORE`: a directory with an earlier `apus`, for the upgrade and the rollback of the control plane.
    private static let earlierRelease = ProcessInfo.processInfo.environment["APUS_BEFORE"]

    private func disturb(_ cluster: PodCluster, _ record: Record) async throws {
        for workload in cluster.workloads where workload.name != "control-plane" {
            try await cluster.roll(workload.name)
        }
        record.disturb()
        for image in Self.earlierRelease == nil ? [nil] : [nil, Self.earlierRelease, nil] {
            cluster.images["control-plane"] = image
            try await cluster.roll("control-plane")
            try await record.waitForResponses(30)
        }
        try await cluster.kill(node: 0) { try await record.waitForResponses(60) }
        // The fourth member rejoins with its old volume.
        for count in [3, 5, 3, 4] {
            try await cluster.scale("control-plane", to: count)
            let list = [
                try BuiltProgram.url("apus").path, "ctl", "--endpoints", "control-plane-1.control-plane:2379", "member",
                "list",
            ]
            try await eventually {
                try await ForeignProgram(list).run().split(separator: "\n").map { $0.hasSuffix(":2379, false") }
                    == Array(repeating: true, count: count)
            }
        }
    }
}
