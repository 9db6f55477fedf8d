import Foundation
import TestSupport
import Testing

/// The data of earlier releases, in Tests/System/Released. Each sample gets its record at the first start, and is started twice.
@Suite(.timeLimit(.minutes(5))) struct ReleasedDataTests {
    /// When the samples of format 2 were made, as in `console/time`.
    private static let time: Int64 = 1_798_313_468
    /// Runs a command with the clock of a minute later, when neither telemetry nor certificates have expired.
    private static let backThen = #"env APUS_CLOCK_FILE=clock LD_PRELOAD="$0/libAttackClock.so""#

    private let folder: TemporaryDirectory
    private let apus: URL

    init() throws {
        folder = try TemporaryDirectory()
        apus = try BuiltProgram.url("apus")
        let offset = withUnsafeBytes(of: Self.time + 60 - Int64(Date().timeIntervalSince1970)) { Data($0) }
        try offset.write(to: folder.url.appending(path: "clock"))
    }

    private func words(_ command: String) -> [String] {
        [
            "sh", "-c", "cd \"$1\" && PATH=\"$0:$PATH\" && \(command)", apus.deletingLastPathComponent().path,
            folder.path,
        ]
    }

    private func unpack(_ name: String) async throws {
        try await expect("tar xzf '\(ForeignProgram.tests.path)/System/Released/\(name).tar.gz'")
    }

    private func start(_ command: String, until text: String) async throws -> BackgroundProgram {
        let program = try BackgroundProgram(words("exec \(command)"))
        try await program.wait(for: text)
        return program
    }

    /// Repeats a command until it succeeds and prints all of `texts`.
    private func expect(_ command: String, _ texts: String...) async throws {
        var last = ""
        try? await eventually {
            let (status, output) = try await ForeignProgram(words(command), in: folder.url).outcome()
            last = status == 0 && texts.allSatisfy { output.contains($0) } ? "" : "\(status): \(output)"
            return last.isEmpty
        }
        try #require(last.isEmpty, "\(command)")
    }

    /// Removes and empties each file in turn. Each start must fail with one line that names the file, and change nothing.
    private func expectRejections(of command: String, without paths: String...) async throws {
        let listing = ForeignProgram(words("find . -type f -printf '%p %s %T@\\n' | sort"), in: folder.url)
        for path in paths {
            try await expect("mv \(path) kept")
            for damage in ["true", ": > \(path)"] {
                try await expect(damage)
                let before = try await listing.run()
                let (status, output) = try await ForeignProgram(words("timeout 30 \(command)"), in: folder.url)
                    .outcome()
                #expect(status == 1 && output.split(separator: "\n").count == 1, "\(path): \(output)")
                #expect(output.contains(path) && output.contains("; or, to "), "\(output)")
                #expect(try await listing.run() == before)
            }
            try await expect("mv kept \(path)")
        }
    }

    @Test func `a cluster of format 1 has its keys, its lease and its users`() async throws {
        try await unpack("format-1/control-plane")
        // The peer ports are in the data. They are below those that the system hands out.
        let peers = [("a", 31380), ("b", 31480), ("c", 31580)]
        let ports = try await freePorts(3)
        let ctl = "apus ctl --endpoints 127.0.0.1:\(ports[0]) --user"
        for isLast in [false, true] {
            var members: [BackgroundProgram] = []
            for ((name, peer), port) in zip(peers, ports) {
                let command =
                    "apus server --name \(name) --data-dir apus-data/\(name) --listen-peer-urls http://127.0.0.1:\(peer) "
                    + "--listen-client-urls http://127.0.0.1:\(port) --advertise-client-urls http://127.0.0.1:\(port)"
                members.append(try await start(command, until: "client http"))
            }
            // A login is slow, so only the second start is examined.
            if isLast {
                try await expect("\(ctl) root:secret get '' --prefix -w json", "\"count\":61", "\"revision\":174")
                try await expect("\(ctl) root:secret get ключ/世界", "ключ/世界")
                try await expect("\(ctl) root:secret get leased -w json", "\"lease\":")
                try await expect(
                    "\(ctl) root:secret lease timetolive $(\(ctl) root:secret lease list | tail -1)", "900000s")
                try await expect("\(ctl) root:secret get leased --rev 60")
                try await expect("! \(ctl) root:secret get leased --rev 59", "compacted")
                try await expect("\(ctl) ada:pw get key/ --prefix", "key/")
                try await expect("! \(ctl) ada:pw get leased", "permission denied")
            }
            for member in members { try await member.end(SIGKILL) }
        }
    }

    @Test func `a control plane of format 2 has its settings, services and mesh`() async throws {
        try await unpack("format-2/control-plane")
        let ports = try await freePorts(2)
        let (at, web) = ("--endpoints 127.0.0.1:\(ports[0])", "curl -sf http://127.0.0.1:\(ports[1])")
        let server =
            "apus server --name a --data-dir control-plane/apus-data --dialects \(ports[1]) --log-level error "
            + "--config-key-file control-plane/config.key --listen-client-urls http://127.0.0.1:\(ports[0]) "
            + "--advertise-client-urls http://127.0.0.1:\(ports[0]) --listen-peer-urls http://127.0.0.1:0"
        for isLast in [false, true] {
            let program = try await start(server, until: "dialects http")
            try await expect("apus ctl config show order \(at)", "db.pool=8", "db.name=Zoë", "limit=200")
            try await expect("apus ctl config show order --tag canary \(at)", "db.pool=16")
            try await expect("apus ctl config history order/db.yml \(at)", "pool 4", "pool 8", "pool 16")
            try await expect(
                "apus ctl config get order/login.properties --key-file control-plane/config.key \(at)", "swordfish")
            try await expect(
                "apus ctl config show till --namespace shop --token $(cat control-plane/ci.token) \(at)", "mode=safe")
            try await expect("\(web)/v1/catalog/service/billing", "billing-1", "26601", "blue")
            try await expect("\(web)/v1/kv/app/greeting", Data("grüß dich".utf8).base64EncodedString(), "42")
            try await expect("\(web)/nacos/v1/ns/instance/list?serviceName=stock", "26500", "oslo")
            try await expect("\(web)/nacos/v1/cs/configs?dataId=application.yml\\&group=stock", "limit: 100")
            try await expect("apus mesh roots \(at)", "sample.test", "65534", "ns/shop/sa/order")
            try await expect("apus mesh roots --pem \(at) | cmp - control-plane/roots.pem")
            try await expect("apus mesh get \(at)", "AuthorizationPolicy", "payment")
            let mesh = "--dir control-plane/apus-mesh \(at)"
            try await expect("\(Self.backThen) apus mesh rotate intermediate \(mesh)")
            try await start("\(Self.backThen) apus mesh authority --listen 127.0.0.1:0 \(mesh)", until: "authority 127")
                .end()
            if isLast {
                try await expect("apus ctl config abort order/db.yml \(at)")
                try await expect("apus ctl config rollback order/db.yml 1 \(at)")
                try await expect("apus ctl config show order \(at)", "db.pool=4")
            }
            try await program.end(SIGKILL)
        }
        try await expectRejections(
            of: server, without: "control-plane/apus-data/identity", "control-plane/apus-data/installation",
            "control-plane/apus-data/member/wal-0000000000000001", "control-plane/config.key")
    }

    @Test func `a broker of format 2 has its messages and its dead letter`() async throws {
        try await unpack("format-2/broker")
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
        try await unpack("format-2/console")
        let port = try await freePorts(1)[0]
        let web = "curl -sf http://127.0.0.1:\(port)"
        let console =
            "\(Self.backThen) apus console --data-dir console/data "
            + "--retention 720h --rules console/rules.yml --no-default-rules --listen \(port)"
        for _ in 0..<2 {
            let program = try await start(console, until: "console http")
            try await expect(
                "apus trace 4bf92f3577b34da6a3ce929d0e0e4736 --console http://127.0.0.1:\(port)", "GET /parcels",
                "weigh", "Zoë's parcel is too heavy")
            try await expect("\(web)/api/v1/query?query=parcels_waiting\\&time=\(Self.time + 1)", "depot", "\"42\"")
            try await expect("\(web)/alerts", "Always", "ManyParcels", "firing")
            try await expect("\(web)/alerts/silences", "known since Monday")
            try await program.end(SIGKILL)
        }
        try await expectRejections(
            of: console, without: "console/data/spans-000001a2b3d5e441", "console/data/alerts/silences.json")
    }

    @Test func `an edge of format 2 has its settings and its node`() async throws {
        try await unpack("format-2/edge")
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
        try await unpack("format-2/edge")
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
