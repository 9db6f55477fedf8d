import ApusEdge
import ApusStorage
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct EdgeProgramTests {
    private let folder: TemporaryDirectory

    init() throws { folder = try TemporaryDirectory() }

    private func path(_ program: String) throws -> String { try BuiltProgram.url(program).path(percentEncoded: false) }

    private func edge(_ words: String) async throws -> (status: Int32, output: String) {
        try await ForeignProgram([path("apus"), "edge"] + words.split(separator: " ").map(String.init), in: folder.url)
            .outcome()
    }

    private func serve(_ role: String, key: String, at address: String, _ more: String...) async throws
        -> BackgroundProgram
    {
        let program = try BackgroundProgram(
            [path("apus"), "edge"] + (role == "node" ? [] : [role]) + more + [
                "--credential", folder.file(key), "--listen", address, "--data-dir", folder.file(role),
                "--sync-interval", "100ms",
            ])
        try await program.wait(for: "listens at \(address)")
        return program
    }

    @Test func `the walkthrough of the page works although every program is killed on the way`() async throws {
        let addresses = try await freePorts(2).map { "127.0.0.1:\($0)" }
        for words in ["keys", "enroll node depot-1", "enroll device car-1"] {
            #expect(try await edge(words).status == 0)
        }
        let (vehicle, at) = (
            try [path("vehicle"), addresses[1], folder.file("car-1.key"), folder.file("car")],
            "--centers \(addresses[0])"
        )
        let admin = try EdgeOperator(
            centers: [addresses[0]], credential: EdgeCredential(contentsOf: folder.file("operator.key")))

        // While disconnected, the device and the node each keep their reports.
        var node = try await serve("node", key: "depot-1.key", at: addresses[1], "--centers", addresses[0])
        #expect(try await ForeignProgram(vehicle).run().contains("0 reports wait"))
        try await node.end(SIGKILL)
        let killed = try BackgroundProgram(vehicle)
        try await eventually { try Self.queued(in: folder.file("car")) > 0 }
        try await killed.end(SIGKILL)
        let kept = try Self.queued(in: folder.file("car"))

        var center = try await serve("center", key: "center.key", at: addresses[0])
        node = try await serve("node", key: "depot-1.key", at: addresses[1], "--centers", addresses[0])
        try await eventually { try await admin.status().reports >= 300 }
        #expect(try await edge("put speed-limit 90 \(at)").status == 0)
        #expect(try await edge("set mode=winter \(at)").status == 0)
        #expect(try await edge("train alarms.model --steps 2000 \(at)").output.contains("Its error rate is"))
        #expect(try await edge("publish alarms.model \(at)").output.contains("model 1 is stable"))
        try await eventually { try await admin.status().census.models == [1: 1] }
        let drive = try await ForeignProgram(vehicle).run()
        #expect(drive.contains("speed limit 90, from the cloud") && drive.contains("alarm, by model 1 on the device"))
        try await eventually { try await admin.status().reports >= 600 + kept }

        #expect(try await edge("publish alarms.model \(at)").output.contains("too few to evaluate"))
        try await center.end(SIGKILL)
        center = try await serve("center", key: "center.key", at: addresses[0])
        let status = try await edge("status \(at)").output
        #expect(status.contains("mode=winter") && status.contains("canary    model 2"))
        #expect(try await edge("rollback \(at)").output.contains("model 2 was rolled back"))
        #expect(try await edge("reports \(at)").output.split(separator: "\n").count == 600 + kept)
        #expect(try await [node.end(), center.end()] == [0, 0])
    }

    /// Returns the length of a queue. It opens a copy, because the directory may be in use.
    private static func queued(in path: String) throws -> Int {
        let copy = try TemporaryDirectory()
        try? FileManager.default.copyItem(atPath: path, toPath: copy.file("car"))
        return (try? DiskQueue(in: copy.file("car"), maxBytes: .max, overflow: .refuse, disk: .posix).count) ?? 0
    }

    @Test func `wrong input is named`() async throws {
        for words in ["keys", "enroll node n"] { _ = try await edge(words) }
        let cases = [
            ("keys", "center.key exists"), ("enroll node n", "File exists"), ("enroll node a/b", "'a/b' is not a name"),
            ("--credential missing.key", "No such file"), ("--credential center.key", "of the role node"),
            ("--credential n.key --centers nowhere", "'nowhere' is not host:port"), ("set x", "not NAME=VALUE"),
            ("publish n.key", "not an edge model"), ("train center.key", "is not a model"),
            ("revoke center center", "`apus edge keys`"), ("revoke car n", "'car' is not node, device or operator"),
            ("reissue node n", "File exists"), ("reissue node m --issuer n.key", "cannot issue node credentials"),
            ("reissue operator o --signing-key n.key", "does not have the key that signs"),
            ("enroll device d --credential n.key --group g", "cannot issue credentials for the group g"),
            ("reissue operator o --group g", "an operator has no group"),
        ]
        for (words, message) in cases {
            let outcome = try await edge(words)
            #expect(outcome.status != 0 && outcome.output.contains(message), "\(words): \(outcome.output)")
        }
    }

    @Test func `the page shows the example`() throws {
        let example = try PageSamples.blocks(of: "Examples/Vehicle/Vehicle.swift", from: "// sample", to: "// end")
        #expect(try PageSamples.missing(example, from: "docs/guides/edge/edge.md") == [])
    }
}

/// `make prove` runs the full fleet after the tests, when the cores are free.
@Suite(.tags(.prove, .heavy)) struct FleetSliceTests {
    @Test func `a fleet behind bad links gets through updates and failures`() async throws {
        let words =
            "--nodes 200 --seconds 0 --sync-milliseconds 300 --round-trip-milliseconds 30 --loss 0.01 --members 1"
        let program = try BuiltProgram.url("edge-fleet").path(percentEncoded: false)
        let outcome = try await ForeignProgram([program] + words.split(separator: " ").map(String.init)).outcome()
        #expect(outcome.status == 0 && outcome.output.contains("each arrived once"), "\(outcome.output)")
    }
}
