import ApusCoordination
import ApusEdge
import ApusPrimitives
import EdgeSimulation
import Foundation
import TestSupport
import Testing

struct RevocationTests {
    private func waitForRevocation(_ status: () -> UplinkStatus) async throws {
        try await eventually { status().problem?.contains("has been revoked") == true && !status().isConnected }
    }

    private func connect(_ credential: EdgeCredential, to address: String) async throws -> EdgeLink {
        try await EdgeLink.Dialer(credential).connect(to: EdgeAddress(address))
    }

    @Test func `a revoked device is disconnected, and its replacement delivers its queue`() async throws {
        try await TestFleet.with { fleet in
            let admin = try await fleet.admin(fleet.center())
            let node = try await fleet.node(at: fleet.center("other"))
            let car = try await fleet.device(at: node)
            let van = try await fleet.device("van", at: node)
            try await eventually { car.status.isConnected && van.status.isConnected }
            for _ in 1...2 { try await admin.revoke(.device, named: "car") }
            try await waitForRevocation { car.status }
            try await car.report(.event([1]))
            try await van.report(.event([2]))
            try await eventually { try await admin.allReports().map(\.device) == ["van"] }
            await fleet.stop("car")

            let new = try fleet.keys.center.reissue(.device, named: "car")
            try await admin.replace(with: new)
            let replaced = try await fleet.device(at: node, credential: new)
            try await eventually { try await admin.allReports().map(\.device) == ["van", "car"] }
            #expect(try await admin.revocations().map(\.replacement) == [new.serial])
            let original = try fleet.keys.center.issue(.device, named: "car")
            #expect(await failure { try await connect(original, to: "127.0.0.1:\(node.port)") } == .revoked)
            try await admin.replace(with: fleet.keys.center.reissue(.device, named: "car"))
            try await waitForRevocation { replaced.status }
        }
    }

    @Test func `an offline node gets the list when it returns, and keeps it through a restart`() async throws {
        try await TestFleet.with { fleet in
            let center = try await fleet.center()
            let link = BadLink()
            link.condition = .down
            let car = try await fleet.device(at: fleet.node(at: center, over: link))
            try await fleet.admin(center).revoke(.device, named: "car")
            try await eventually { car.status.isConnected }
            link.condition = .up
            try await waitForRevocation { car.status }
            for name in ["car", "node", "center"] { await fleet.stop(name) }

            let restarted = try await fleet.device(at: fleet.node(at: center, over: link))
            try await waitForRevocation { restarted.status }
            await fleet.stop("node")
            let file = URL(filePath: fleet.folder.file("node/revocations"))
            var bytes = try Data(contentsOf: file)
            bytes[bytes.count - 2] ^= 1
            try bytes.write(to: file)
            #expect(await failure { try fleet.node(at: center) } == .storage)
            try FileManager.default.removeItem(at: file)
            try Data().write(to: file.appendingPathExtension("afresh"))
            #expect(await failure { try fleet.node(at: center) } == nil)
        }
    }

    @Test func `the devices of a revoked node fail over, and its replacement delivers its queue`() async throws {
        try await TestFleet.with { fleet in
            let center = try await fleet.center()
            let admin = try fleet.admin(center)
            let link = BadLink()
            link.condition = .down
            let node = try fleet.node(at: center, over: link)
            let car = try await fleet.device(at: node, fleet.node("spare", at: center))
            try await car.report(.event([1]))
            try await car.flush()
            try await admin.revoke(.node, named: "node")
            link.condition = .up
            try await waitForRevocation { node.status }
            try await eventually { try await admin.status().census.devices == 1 }
            try await car.report(.event([2]))
            try await eventually { try await admin.allReports().map(\.content) == [.event([2])] }
            await fleet.stop("node")

            let new = try fleet.keys.center.reissue(.node, named: "node")
            try await admin.replace(with: new)
            let replaced = try fleet.node(at: center, credential: new)
            try await eventually { try await admin.allReports().count == 2 }
            #expect(try await fleet.device("van", at: replaced).read("key").value == nil)
        }
    }

    @Test func `open connections end on every center, and a restarted center rejects new ones`() async throws {
        try await TestFleet.with { fleet in
            let center = try await fleet.center()
            let stolen = try fleet.keys.center.issue(.node, named: "n")
            let near = try await connect(stolen, to: center)
            let far = try await connect(stolen, to: fleet.center("other"))
            try await fleet.admin(center).revoke(.node, named: "n")
            let upload: (EdgeLink) async -> EdgeError.Code? = { link in
                await failure { try await link.call(.reports, timeout: .seconds(60)) { $0.write(count: 0) } }
            }
            #expect(await upload(near) != nil)
            // Sooner than the timeout for a connection that never syncs.
            try await eventually(within: EdgeLink.callTimeout) { await upload(far) == .unavailable }
            #expect(await failure { try await connect(stolen, to: fleet.center("restarted")) } == .revoked)
        }
    }

    @Test func `an operator is revoked, and its replacement can keep the signing key`() async throws {
        try await TestFleet.with { fleet in
            let center = try await fleet.center()
            let first = try fleet.admin(center)
            let lagging = try await fleet.admin(fleet.center("lagging") { $0.syncInterval = .seconds(60) })
            let new = try fleet.keys.center.reissue(.operator, named: "first", signingKeyOf: fleet.keys.operator)
            try await first.revoke(.operator, named: "first")
            #expect(await failure { try await first.status() } == .revoked)
            #expect(await failure { try await lagging.replace(with: new) } == .revoked)

            let ada = try EdgeOperator(centers: [center], credential: fleet.keys.center.issue(.operator, named: "ada"))
            try await ada.replace(with: new)
            try new.write(to: fleet.folder.file("new.key"))
            let read = try EdgeCredential(contentsOf: fleet.folder.file("new.key"))
            #expect(
                try await EdgeOperator(centers: [center], credential: read).publish(SyntheticRoad.model(steps: 10)) == 1
            )
            #expect(await failure { try await first.status() } == .revoked)
        }
    }

    @Test func `invalid requests revoke nothing`() async throws {
        try await TestFleet.with { fleet in
            let admin = try await fleet.admin(fleet.center())
            let foreign = try EdgeCredential.newFleet().center.reissue(.node, named: "n")
            #expect(await failure { try await admin.replace(with: foreign) } == .denied)
            #expect(await failure { try await admin.replace(with: fleet.keys.operator) } == .invalid)
            #expect(await failure { try await admin.revoke(.node, named: "a/b") } == .invalid)
            #expect(await failure { try await admin.revoke(.center, named: "center") } == .invalid)
            #expect(try await admin.revocations().isEmpty)
        }
    }

    @Test func `a lagging center undoes no revocation, and nodes follow a restored store`() async throws {
        try await TestFleet.with { fleet in
            let center = try await fleet.center()
            let admin = try fleet.admin(center)
            let lagging = try await fleet.center("lagging") { $0.syncInterval = .seconds(60) }
            try await admin.revoke(.device, named: "car")
            let car = try await fleet.device(at: fleet.node(at: center))
            try await waitForRevocation { car.status }
            await fleet.stop("node")
            let moved = try fleet.node(at: lagging)
            try await eventually { moved.status.isConnected }
            let credential = try fleet.keys.center.issue(.device, named: "car")
            #expect(await failure { try await connect(credential, to: "127.0.0.1:\(moved.port)") } == .revoked)
            await fleet.stop("node")

            // The new list has the same version as the lost one.
            try await fleet.store.delete(Bytes("/apus/edge/revocations"))
            try await admin.revoke(.device, named: "van")
            let van = try await fleet.device("van", at: fleet.node(at: center))
            try await waitForRevocation { van.status }
        }
    }

    @Test func `a node that lacks the revocations is sent them, and the status names it`() async throws {
        try await TestFleet.with { fleet in
            let center = try await fleet.center { $0.syncInterval = .milliseconds(200) }
            let admin = try fleet.admin(center)
            try await admin.revoke(.device, named: "car")
            let old = try await connect(fleet.keys.center.issue(.node, named: "old"), to: center)
            defer { old.close() }
            _ = try fleet.node(at: center)
            try await eventually {
                var response = try await old.call(.sync, timeout: .seconds(60)) { $0.write(count: 0) }
                _ = try (response.readSpan(), FleetOffer(from: &response))
                #expect(try RevocationList(from: &response).entries.count == 1)
                let census = try await admin.status().census
                return census.current == 1 && census.troubles == ["old: it lacks the latest revocations"]
            }
        }
    }

    @Test func `new keys revoke the center's credential and keep the data`() async throws {
        try await TestFleet.with { fleet in
            let model = try SyntheticRoad.model(steps: 10)
            let before = try await fleet.admin(fleet.center())
            try await before.set(["mode": "winter"])
            try await before.publish(model)
            await fleet.stop("center")
            let keys = EdgeCredential.newFleet()
            let center = try await fleet.center("new", credential: keys.center)
            #expect(await failure { try await fleet.admin(center).status() } == .denied)
            try await EdgeOperator(centers: [center], credential: keys.operator).publish(model, plan: nil)
            let node = try fleet.node(at: center, credential: keys.center.issue(.node, named: "node"))
            try await eventually { node.status.model == 2 && node.settings == ["mode": "winter"] }
        }
    }

    @Test func `a full list rejects new names, and a later format is not read`() throws {
        var writer = ByteWriter()
        writer.write(count: 1)
        writer.write(count: 7)
        writer.write(list: 0..<RevocationList.maxEntries) { number, writer in
            writer.write("operator/" + String(repeating: "n", count: 58) + "\(number + 10_000)")
            writer.write("0123456789abcdef")
        }
        var reader = ByteReader(writer.bytes)
        var list = try RevocationList(from: &reader)
        #expect(list.bytes == writer.bytes && list.bytes.count < 1 << 20)
        #expect(throws: EdgeError.self) { try list.revoke("node/one-more") }
        try list.revoke(list.entries[0].subject)
        #expect(list.version == 8)
        var later = ByteReader([2, 0, 0] as [UInt8])
        #expect(throws: ByteReader.Malformed.self) { try RevocationList(from: &later) }
    }
}
