import Foundation
import TestSupport
import TestTiers
import Testing

/// Opens the data of earlier releases, in Tests/System/Released.
///
/// The first start on a sample of format 1 or 2 writes its installation record, so such a sample is started twice.
@Suite(.tags(.system), .timeLimit(.minutes(5))) struct ReleasedDataTests {
    let sample: SampleDirectory
    let apus: URL

    init() throws {
        sample = try SampleDirectory()
        apus = try BuiltProgram.url("apus")
    }

    /// Removes and empties each file in turn. Each start must fail with one line that names the file, and change nothing.
    private func expectRejections(of command: String, without paths: String...) async throws {
        let listing = ForeignProgram(words("find . -type f -printf '%p %s %T@\\n' | sort"))
        for path in paths {
            try await expect("mv \(path) kept")
            for damage in ["true", ": > \(path)"] {
                try await expect(damage)
                let before = try await listing.run()
                let (status, output) = try await ForeignProgram(words("timeout 30 \(command)")).outcome()
                #expect(status == 1 && output.split(separator: "\n").count == 1, "\(path): \(output)")
                #expect(output.contains(path) && output.contains("; or, to "), "\(output)")
                #expect(try await listing.run() == before)
            }
            try await expect("mv kept \(path)")
        }
    }

    @Test func `a cluster of format 1 has its keys, its lease and its users`() async throws {
        try await sample.unpack("format-1/control-plane")
        // The peer ports are stored in the data. They are below the range of ephemeral ports.
        let peers = [("a", 31380), ("b", 31480), ("c", 31580)]
        let ports = try await freePorts(3)
        let ctl = "apus ctl --endpoints 127.0.0.1:\(ports[0]) --user"
        for isLast in [false, true] {
            var members: [BackgroundProgram] = []
            for ((name, peer), port) in zip(peers, ports) {
                let command =
                    "apus server --name \(name) --data-dir apus-data/\(name) --listen-peer-urls http://127.0.0.1:\(peer) "
                    + "--listen-client-urls http://127.0.0.1:\(port) --advertise-client-urls http://127.0.0.1:\(port) "
                    + "--bcrypt-cost 4"
                members.append(try await start(command, until: "client http"))
            }
            // A login with a released hash is slow, so only the second start is examined.
            if isLast {
                // Once a released hash has admitted its user, a cheaper one of the same password replaces it.
                try await expect("\(ctl) ada:pw get key/ --prefix", "key/")
                for (user, password) in [("root", "secret"), ("ada", "pw")] {
                    try await expect("echo \(password) | \(ctl) root:secret user passwd \(user) --no-interactive")
                }
                try await expect("\(ctl) root:secret get '' --prefix -w json", "\"count\":61", "\"revision\":174")
                try await expect("\(ctl) root:secret get ключ/世界", "ключ/世界")
                try await expect("\(ctl) root:secret get leased -w json", "\"lease\":")
                try await expect(
                    "\(ctl) root:secret lease timetolive $(\(ctl) root:secret lease list | tail -1)", "900000s")
                try await expect("\(ctl) root:secret get leased --rev 60")
                try await expect("! \(ctl) root:secret get leased --rev 59", "compacted")
                try await expect("! \(ctl) ada:pw get leased", "permission denied")
            }
            for member in members { try await member.end(SIGKILL) }
        }
    }

    @Test func `a control plane of format 2 has its settings, services and mesh`() async throws {
        try await sample.unpack("format-2/control-plane")
        let server = try await ControlPlane(dialectsPort: 26500)
        for isLast in [false, true] {
            let program = try await start(server.command, until: "dialects http")
            try await checkSettingsServicesAndMesh(of: server)
            if isLast { try await checkRollback(at: server) }
            try await program.end(SIGKILL)
        }
        try await expectRejections(
            of: server.command, without: "control-plane/apus-data/identity", "control-plane/apus-data/installation",
            "control-plane/apus-data/member/wal-0000000000000001", "control-plane/config.key")
    }

    @Test func `a broker of format 2 has its messages and its dead letter`() async throws {
        try await sample.unpack("format-2/broker")
        let address = "127.0.0.1:\(try await freePorts(1)[0])"
        let (broker, at) = ("apus broker --data-dir broker --listen \(address)", "--broker \(address) -w json")
        for isLast in [false, true] {
            let program = try await start(broker, until: "listens")
            try await expect("apus ctl topic peek parcels depot \(at)", "p1", "p3", "one", "two", "drei ü", "Zoë")
            try await expect("apus ctl topic lag parcels \(at)", "\"lag\":3")
            try await expect("apus ctl topic lag orders \(at)", "\"lag\":0")
            try await expect("apus ctl topic peek orders mail --dead \(at)", "bad-1", "not an order event")
            if isLast {
                try await expect("apus ctl topic replay orders mail \(at)")
                try await expect("apus ctl topic lag orders \(at)", "\"lag\":1")
            }
            try await program.end(SIGKILL)
        }
        let (topic, deadLetters) = ("broker/topic-1-0000000000000000", "broker/topic-4-0000000000000000")
        try await expectRejections(of: broker, without: topic, deadLetters)
        try await expect("rm \(deadLetters) && touch \(deadLetters).afresh")
        try await start(broker, until: "listens").end()
        try await expect("test ! -e \(deadLetters).afresh")
    }

    @Test func `a console of format 2 has its telemetry, alerts and silence`() async throws {
        try await sample.unpack("format-2/console")
        let port = try await freePorts(1)[0]
        for _ in 0..<2 {
            let program = try await start(console(on: port), until: "console http")
            try await checkTelemetryAndAlerts(on: port)
            try await program.end(SIGKILL)
        }
        try await expectRejections(
            of: console(on: port), without: "console/data/spans-000001a2b3d5e441", "console/data/alerts/silences.json")
    }

    @Test func `an edge of format 2 has its settings and its node`() async throws {
        try await sample.unpack("format-2/edge")
        let address = "127.0.0.1:\(try await freePorts(1)[0])"
        let center = "apus edge center --credential edge/center.key --data-dir edge/edge-center --listen \(address)"
        let node =
            "apus edge --credential edge/depot-1.key --data-dir edge/edge-node --centers \(address) --listen 127.0.0.1:0"
        for _ in 0..<2 {
            let programs = [try await start(center, until: "listens"), try await start(node, until: "listens")]
            try await expect(
                "apus edge status --credential edge/operator.key --centers \(address)", "mode", "winter", "grüß")
            for program in programs { try await program.end(SIGKILL) }
        }
        try await expectRejections(of: center, without: "edge/edge-center/log-0000000000000001")
        try await expectRejections(of: node, without: "edge/edge-node/queue-0000000000000000", "edge/edge-node/fleet")
    }

    @Test func `the edge credentials of format 2 can be revoked and replaced`() async throws {
        try await sample.unpack("format-2/edge")
        let address = "127.0.0.1:\(try await freePorts(1)[0])"
        let center =
            "apus edge center --credential edge/center.key --data-dir edge/edge-center --listen \(address) --sync-interval 100ms"
        let node = "apus edge --data-dir edge/edge-node --centers \(address) --listen 127.0.0.1:0 --credential"
        let admin = "--credential edge/operator.key --centers \(address)"
        let reissue = "apus edge reissue node depot-1 --issuer edge/center.key \(admin)"
        try await expect("! \(reissue) && test ! -e depot-1.key", "cannot connect")
        var server = try await start(center, until: "listens")
        let old = try await start("\(node) edge/depot-1.key", until: "connected to")
        try await expect("apus edge revoke node depot-1 \(admin)", "Revoked node/depot-1")
        try await old.wait(for: "has been revoked")
        try await old.end(SIGKILL)
        try await expect("apus edge revoke device car-1 \(admin)")
        try await server.end(SIGKILL)

        server = try await start(center, until: "listens")
        try await expect("apus edge revocations \(admin)", "device/car-1 revoked\nnode/depot-1 revoked")
        try await expect(reissue, "Wrote depot-1.key")
        try await expect("apus edge revocations --json \(admin)", #"{"subject":"device/car-1"},{"replacement":"#)
        let new = try await start("\(node) depot-1.key", until: "connected to")
        try await expect("apus edge status \(admin)", "1 connected, 1 up to date", "winter")
        for program in [new, server] { try await program.end(SIGKILL) }
        try await expectRejections(of: "\(node) depot-1.key", without: "edge/edge-node/revocations")
    }
}
