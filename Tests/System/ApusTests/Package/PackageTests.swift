import Foundation
import TestSupport
import TestTiers
import Testing

/// Replacing etcd with Apus changes one program and nothing around it. docs/operations/migrating-from-etcd.md has the same commands.
@Suite(
    "Debian's etcd-server with Apus in it", .tags(.system), .enabled(if: InstalledPackage.isPossible),
    .timeLimit(.minutes(3)))
struct PackageTests {
    @Test("The service is switched to Apus and back, and its data go with it")
    func switchAndBack() async throws {
        let package = try await InstalledPackage()
        let etcd = try await package.start()
        _ = try await package.shell(
            "etcdctl put a 1; etcdctl put a 2; etcdctl put b of-etcd; etcdctl del b; etcdctl lease grant 600")
        let before = try await package.shell("etcdctl get --prefix '' -w fields | grep -v -e ID -e Term")
        try await etcd.stop()

        // Switch to Apus. The first start fails and prints the migration command.
        try package.replaceProgram()
        let rejection = try await package.command().end(1).errors
        #expect(rejection.hasPrefix("apus server: \(package.data) has the data of etcd"), "\(rejection)")
        let advice = try #require(rejection.split(separator: "stopped: ").last)
        _ = try await package.shell(String(advice))
        let apus = try await package.start()
        let here = try await package.shell("etcdctl get --prefix '' -w fields | grep -v -e ID -e Term")
        #expect(here == before)
        #expect(try await package.shell("etcdctl lease list").contains("found 1 leases"))
        _ = try await package.shell("etcdctl put c of-apus; etcdctl snapshot save \(package.folder.file("back.db"))")
        try await apus.stop()

        // Switch back. Etcd does not start with an empty store either.
        try package.bringProgramBack()
        let stopped = try package.command()
        try await eventually { !stopped.isRunning }
        #expect(stopped.errors.contains("\(package.data)/member/snap"), "\(stopped.errors)")
        let environment = try package.unit.environment(in: package.folder.path)
        let peer = try #require(environment["ETCD_INITIAL_ADVERTISE_PEER_URLS"])
        _ = try await package.shell(
            """
            mv \(package.data) \(package.data).apus
            etcdctl snapshot restore \(package.folder.file("back.db")) --data-dir \(package.data) --name n \
              --initial-cluster n=\(peer) --initial-advertise-peer-urls \(peer)
            """)
        let again = try await package.start()
        #expect(try await package.shell("etcdctl get --prefix '' --print-value-only") == "2\nof-apus\n")
        try await again.stop()
    }

    @Test("The service meets the expectations of the unit")
    func unit() async throws {
        let package = try await InstalledPackage()
        #expect(package.unit["Type"] == "notify")
        #expect(package.unit["ExecStart"] == "/usr/bin/etcd $DAEMON_ARGS")
        try package.replaceProgram()
        // Systemd uses a socket in the abstract namespace when it cannot create one in a directory.
        let socket = try NoticeSocket("@apus-\(UUID().uuidString)")
        let service = try package.command([
            "NOTIFY_SOCKET": socket.name, "DAEMON_ARGS": "--snapshot-count 5000", "ETCD_PORT": "tcp://10.96.0.12:2379",
            "ETCD_SERVICE_HOST": "10.96.0.12",
        ])
        try await eventually {
            try #require(service.isRunning, "\(service.errors)")
            return socket.next() == "READY=1"
        }
        // The unit sets `ETCD_NAME=%H`, so the member is named after the machine.
        #expect(try await package.shell("etcdctl member list").contains(", \(ProcessInfo.processInfo.hostName), "))
        #expect(!service.errors.contains("ETCD_PORT"))
        #expect(service.errors.contains("--snapshot-count (a snapshot is taken"))
        #expect(service.errors.contains("ready to serve client requests"))
        try await service.stop()
        _ = try await service.end(0)
        #expect(socket.next() == nil)
    }

    /// The metrics that Apus lacks: those of the v2 API, and the byte counts of connections.
    private static let missing: Set = [
        "etcd_http_failed_total", "etcd_http_received_total", "etcd_http_successful_duration_seconds_bucket",
        "etcd_network_client_grpc_received_bytes_total", "etcd_network_client_grpc_sent_bytes_total",
    ]

    @Test("The package's alerts and dashboard find their metrics", .tags(.prove))
    func monitoring() async throws {
        let package = try await InstalledPackage()
        let guide = package.folder.file("usr/share/doc/etcd-server/op-guide")
        let queries = try await package.shell("zcat \(guide)/etcd3_alert.rules.yml.gz \(guide)/grafana.json.gz")
        let asked = Set(queries.matches(of: /((?:etcd|grpc|process)_[a-z_]+)[{\[]/).map { String($0.1) })
        #expect(asked.count > 20)

        let ports = try await freePorts(4)
        let cluster = "a=http://127.0.0.1:\(ports[1]),b=http://127.0.0.1:\(ports[3])"
        let members = try zip(["a", "b"], [0, 2]).map { name, first in
            let (client, peer) = ("http://127.0.0.1:\(ports[first])", "http://127.0.0.1:\(ports[first + 1])")
            return try Command(
                BuiltProgram.url("apus").path(percentEncoded: false),
                [
                    "server", "--name", name, "--data-dir", package.folder.file(name), "--metrics", "extensive",
                    "--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer,
                    "--initial-advertise-peer-urls", peer, "--initial-cluster", cluster,
                ])
        }
        try await eventually {
            for member in members { try #require(member.isRunning, "\(member.errors)") }
            var found: Set<Substring> = []
            for port in [ports[0], ports[2]] {
                let text = try await package.shell("curl -s localhost:\(port)/metrics || true")
                found.formUnion(text.split(separator: "\n").map { $0.prefix { $0 != "{" && $0 != " " } })
            }
            return asked.subtracting(Self.missing).allSatisfy { found.contains($0[...]) }
        }
        for member in members { try await member.stop() }
    }
}
