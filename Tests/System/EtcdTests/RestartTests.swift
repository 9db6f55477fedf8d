import ApusCoordination
import ApusEtcd
import ApusKV
import ApusPrimitives
import Foundation
import TestSupport
import TestTiers
import Testing

/// A real etcdctl stays connected while `apus server` restarts.
@Suite(.tags(.system), .timeLimit(.minutes(3))) struct RestartTests {
    private let etcdctl: String

    init() throws { etcdctl = try EtcdProgram.etcdctl().path }

    @Test(arguments: [(1, "https"), (3, "http")])
    func `a watch and a keep-alive survive a restart of all members`(count: Int, scheme: String) async throws {
        let folder = try TemporaryDirectory()
        let pem = folder.file("node.pem")
        try Data((TestCertificates.server + "\n" + TestCertificates.serverKey).utf8).write(to: URL(filePath: pem))
        let server = try await EtcdServer(
            .apus(), count: count, clientScheme: scheme, flags: ["--cert-file", pem, "--key-file", pem])
        let security = scheme == "https" ? ["--insecure-skip-tls-verify", "--insecure-transport=false"] : []
        let command = [etcdctl, "--endpoints", server.endpointList, "--command-timeout=60s"] + security
        let grant = try await ForeignProgram(command + ["lease", "grant", "60"]).run()
        let lease = String(try #require(grant.firstMatch(of: /lease ([0-9a-f]+) granted/)).1)
        let keepAlive = try BackgroundProgram(command + ["lease", "keep-alive", lease])
        let watch = try BackgroundProgram(command + ["watch", "a", "--rev=1"])
        try await ForeignProgram(command + ["put", "a", "before", "--lease", lease]).run()
        try await watch.wait(for: "before")
        try await keepAlive.wait(for: "keepalived")

        for member in server.members { try await member.stop() }
        for member in server.members { try member.start() }
        try await ForeignProgram(command + ["put", "a", "after", "--lease", lease]).run()
        try await watch.wait(for: "after")
        #expect(keepAlive.isRunning, "\(keepAlive.output)")
        withExtendedLifetime(folder) {}
    }

    @Test func `a client names a member that has not joined, and knows that its write did not happen`() async throws {
        let server = try await EtcdServer(.apus(), count: 2)
        let member = server.members[0]
        #expect(try await page("/readyz", of: member) == "ok\n")
        let metrics = try await page("/metrics", of: member)
        for name in ["healthcheck{", "healthchecks_total{", "wal_write_duration_seconds_count", "defrag_inflight 0"] {
            #expect(metrics.contains(name), "\(name)")
        }
        for member in server.members { try await member.kill() }
        try member.start()
        try await eventually { (try? await page("/livez", of: member)) == "ok\n" }
        var settings = EtcdClientSettings()
        (settings.dialTimeout, settings.unreachableTimeout, settings.callTimeout) = (
            .milliseconds(200), .zero, .seconds(60)
        )
        try await EtcdStore.with([member.clientURL], settings: settings) { store in
            let error = try await #require(throws: CoordinationError.self) { try await store.put("a", "1") }
            #expect(!error.mayHaveHappened && error.message.contains("has not joined"), "\(error)")
        }
    }

    private func page(_ path: String, of member: EtcdProcess) async throws -> String {
        let request = "GET \(path) HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
        return try await RawConnection.exchange(request, port: member.clientPort).bodyText
    }
}
