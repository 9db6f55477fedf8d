import ApusPrimitives
import AsyncHTTPClient
import Foundation
import TestSupport
import Testing

struct ManifestTests {
    @Test(arguments: ["one-node", "production"])
    func `an overlay is valid, and its selectors find their pods`(overlay: String) async throws {
        let versions = Search.isWhole ? ["1.25", "1.28", "1.31", "1.34"] : ["1.31"]
        try await ForeignProgram(["python3", Workload.script, "check", overlay] + versions).run()
    }

    /// The slice has the overlay for one node; `make prove` that for production, with all that can happen to it.
    @Test(.timeLimit(.minutes(20)))
    func `no accepted order is lost on the journey of the manifests`() async throws {
        try await PodCluster.isolated {
            let cluster = try await PodCluster(Search.isWhole ? "production" : "one-node")
            do {
                cluster.images["control-plane"] = Self.earlierRelease
                try await cluster.apply()
                let page = try #require(cluster.pods(of: "shop-dashboard").first).address
                try await Shopper.crowd(
                    of: 3, at: cluster.doors, settings: "http://\(page):8080/internal/settings",
                    seed: Search.seed(0x8E75)
                ) { record, _ in
                    try await record.waitForAnswers(30)
                    if Search.isWhole {
                        try await disturb(cluster, record)
                    } else {
                        try await cluster.roll("shop-order")
                    }
                    try await record.waitForAnswers(30)
                }
                // Not all of them: a lost node takes its volumes along.
                try await eventually { try !Mails.names(in: cluster.volume("data", of: "shop-mail-0")).isEmpty }
                try await cluster.delete(
                    cluster.workloads.filter { $0.name != "control-plane" }.flatMap { cluster.pods(of: $0.name) })
                try await LiveShop.expect(0, "is consistent", "audit", "--database", cluster.database.url())
            } catch {
                Issue.record("\(error)\n\(cluster.logs)")
            }
        }
    }

    /// `APUS_BEFORE`: a folder with an earlier `apus`, from which the control plane is upgraded, and to which it goes back.
    private static let earlierRelease = ProcessInfo.processInfo.environment["APUS_BEFORE"]

    private func disturb(_ cluster: PodCluster, _ record: Record) async throws {
        for workload in cluster.workloads where workload.name != "control-plane" {
            try await cluster.roll(workload.name)
        }
        record.disturb()
        for image in Self.earlierRelease == nil ? [nil] : [nil, Self.earlierRelease, nil] {
            cluster.images["control-plane"] = image
            try await cluster.roll("control-plane")
            try await record.waitForAnswers(30)
        }
        try await cluster.kill(node: 0) { try await record.waitForAnswers(60) }
        // The fourth comes back to the volume that it has left.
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
