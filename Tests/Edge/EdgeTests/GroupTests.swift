import ApusEdge
import TestSupport
import Testing

struct GroupTests {
    private func connect(_ credential: EdgeCredential, to node: EdgeNode) async -> EdgeError.Code? {
        await failure {
            try await EdgeLink.Dialer(credential).connect(to: EdgeAddress("127.0.0.1:\(node.port)")).close()
        }
    }

    @Test(arguments: [nil, "north"])
    func `a stolen node can neither enroll nor serve the devices of another group`(group: String?) async throws {
        try await TestFleet.with { fleet in
            let center: String = try await fleet.center()
            let admin: EdgeOperator = try fleet.admin(center)
            let stolen: EdgeCredential = try fleet.keys.center.issuer(forGroup: group).issue(.node, named: "stolen")
            let south: EdgeCredential = try fleet.keys.center.issuer(forGroup: "south")
            try south.issue(.node, named: "node").write(to: fleet.folder.file("node.key"))
            let own: EdgeCredential = try EdgeCredential(contentsOf: fleet.folder.file("node.key"))
            let node: EdgeNode = try fleet.node(at: center, credential: own)
            let falseNode: EdgeNode = try fleet.node("stolen", at: center, credential: stolen)

            let forged: EdgeCredential = try stolen.issue(.device, named: "car")
            let genuine: EdgeCredential = try south.issue(.device, named: "car")
            #expect(await connect(forged, to: falseNode) == nil)
            #expect(await connect(forged, to: node) == .denied)
            #expect(await connect(genuine, to: falseNode) == .denied)
            #expect(await connect(genuine, to: node) == nil)
            #expect(await failure { try stolen.issuer(forGroup: "south") } == .denied)
            #expect(await failure { try fleet.keys.center.issuer(forGroup: "a/b") } == .invalid)

            let replacement: EdgeCredential = try own.reissue(.device, named: "car")
            try await admin.replace(with: replacement)
            try await eventually { await connect(genuine, to: node) == .revoked }
            #expect(await connect(replacement, to: node) == nil)
        }
    }

    @Test func `a device that a rogue node has misled recovers with a new credential, and keeps its queue`()
        async throws
    {
        try await TestFleet.with { fleet in
            let center: String = try await fleet.center()
            let admin: EdgeOperator = try fleet.admin(center)
            try await admin.set(["mode": "winter"])
            // A fleet with a longer history stands in for a node that claims a high generation.
            let other: String = try await fleet.center("other") { $0.prefix = "/other/" }
            for mode in ["a", "b", "false"] { try await fleet.admin(other).set(["mode": mode]) }
            let misled: EdgeDevice = try await fleet.device(at: fleet.node("stolen", at: other))
            try await eventually { misled.settings == ["mode": "false"] && misled.status.isConnected }
            for name in ["car", "stolen"] { await fleet.stop(name) }

            // The same credential keeps its generation, so that a lagging node does not set it back.
            let lagging: EdgeNode = try fleet.node("lagging", at: center)
            try await eventually { lagging.settings == ["mode": "winter"] }
            let unchanged: EdgeDevice = try await fleet.device(at: lagging)
            try await eventually { unchanged.status.isConnected }
            #expect(unchanged.settings == ["mode": "false"])
            await fleet.stop("lagging")
            try await unchanged.report(.event([1]))
            await fleet.stop("car")

            let issuer: EdgeCredential = try fleet.keys.center.issuer(forGroup: "second")
            let node: EdgeNode = try fleet.node(at: center, credential: issuer.issue(.node, named: "node"))
            let car: EdgeDevice = try await fleet.device(at: node, credential: issuer.issue(.device, named: "car"))
            try await eventually { car.settings == ["mode": "winter"] }
            try await eventually { try await admin.allReports().map(\.device) == ["car"] }
        }
    }
}
