import ApusCoordination
import ApusRPC
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusDialects

/// Runs real programs that use Consul, and compares our API with a real agent.
@Suite struct ConsulClientTests {
    private struct Peer: DialectClient {
        let port: Int
    }

    @Test(.tags(.system)) func `names, IDs and node lookups get the responses of a real agent`() async throws {
        let (agent, script) = (try await ConsulAgent(), PythonPeer(packages: "registry"))
        try await script.run("consul_names.py", "\(agent.port)", ConsulAgent.udpHost, "\(agent.dnsPort)")
        try await checkAddressesWithoutHost(Peer(port: agent.port))
        try await agent.program.end(9)
        let settings = { (settings: inout DialectSettings) in settings.dnsPort = 0 }
        try await DialectBench.run(configure: settings) { bench in
            let dnsPort = try #require(try await bench.server.boundDNSPort)
            try await script.run("consul_names.py", "\(bench.port)", "127.0.0.1", "\(dnsPort)")
        }
    }

    @Test func `a check without a host probes the machine of the agent`() async throws {
        try await DialectBench.run { bench in
            try await checkAddressesWithoutHost(bench)
            let closed = try await freePorts(1)[0]
            let body = #"{"Name": "closed", "GRPC": ":\#(closed)/a", "Interval": "1s"}"#
            #expect(try await bench.send("PUT", "/v1/agent/check/register", body: body).status == 200)
            let tcp = #"{"Name": "refused", "TCP": "127.0.0.1:\#(closed)", "Interval": "1s"}"#
            try await bench.send("PUT", "/v1/agent/check/register", body: tcp)
            try await eventually { try await bench.json("/v1/agent/checks")["refused"]["Output"] != "" }
            #expect(
                try await bench.json("/v1/agent/checks")["refused"]["Output"].stringValue
                    == "cannot connect to 127.0.0.1:\(closed): Connection refused")
        }
    }

    /// The checks probe the agent's own port.
    private func checkAddressesWithoutHost(_ agent: some DialectClient) async throws {
        let body = """
            {"Name": "hostless", "Port": 80, "Checks": [{"TCP": ":\(agent.port)", "Interval": "1s"},
            {"HTTP": "http://:\(agent.port)/v1/status/leader", "Interval": "1s"}]}
            """
        try #require(try await agent.send("PUT", "/v1/agent/service/register", body: body).status == 200)
        try await eventually {
            let checks = try await agent.json("/v1/agent/checks")
            return (1...2).allSatisfy { checks["service:hostless:\($0)"]["Status"] == "passing" }
        }
    }

    @Test func `an ID that an earlier release stored with its escapes is still found`() async throws {
        try await DialectBench.run { bench in
            let instance = ServiceInstance(service: "web", id: "a%2Fb", host: "127.0.0.1", port: 80)
            try await bench.catalog.register(Registration(instance, dialect: "consul", details: ["ID": "a%2Fb"]))
            #expect(try await bench.send("GET", "/v1/agent/service/a/b").status == 404)
            #expect(try await bench.json("/v1/agent/service/a%252Fb")["Port"] == 80)
            try await bench.registerWithConsul("a%2Fb")
            #expect(try await bench.passing() == ["a%2Fb"])
        }
    }

    /// With `APUS_PROVE=1`, the whole program also runs, with PostgreSQL.
    @Test(.tags(.system)) func `a member of Patroni registers, leads and deregisters`() async throws {
        try await DialectBench.run { bench in
            let ports = try await freePorts(2)
            try await PythonPeer(packages: "patroni").run(
                "patroni_member.py", "\(bench.port)", "\(ports[0])", "\(ports[1])",
                Search.isWhole ? "program" : "client")
        }
    }

    @Test(.tags(.system)) func `the Vault server stores its secrets, takes the leader's lock and registers`()
        async throws
    {
        try await DialectBench.run { bench in
            let (directory, ports) = (try TemporaryDirectory(), try await freePorts(2))
            let settings = """
                disable_mlock = true
                api_addr = "http://127.0.0.1:\(ports[0])"
                cluster_addr = "https://127.0.0.1:\(ports[1])"
                storage "consul" { address = "127.0.0.1:\(bench.port)" }
                listener "tcp" {
                  address = "127.0.0.1:\(ports[0])"
                  cluster_address = "127.0.0.1:\(ports[1])"
                  tls_disable = true
                }
                """
            try Data(settings.utf8).write(to: directory.url.appending(path: "vault.hcl"))
            // Without an address, a library in Vault starts a D-Bus daemon.
            let program = try BackgroundProgram([
                "DBUS_SESSION_BUS_ADDRESS=/dev/null", CondaProgram.path("vault", in: "clients"), "server", "-config",
                directory.file("vault.hcl"),
            ])
            try await program.wait(for: "Vault server started")
            let vault = Peer(port: ports[0])
            let reply = try await vault.put("/v1/sys/init", ["secret_shares": 1, "secret_threshold": 1])
            let keys = try JSONValue(parsing: Array(reply.utf8))
            try await vault.put("/v1/sys/unseal", ["key": keys["keys"].elements.first ?? .null])
            try await eventually(within: .seconds(120)) {
                try await bench.json("/v1/health/service/vault?passing&tag=active").elements.count == 1
            }
            let token = ["X-Vault-Token": keys["root_token"].stringValue ?? ""]
            try await vault.send("PUT", "/v1/cubbyhole/a", body: #"{"word":"swift"}"#, headers: token)
            #expect(try await vault.send("GET", "/v1/cubbyhole/a", headers: token).bodyText.contains("swift"))
            #expect(try await bench.store.consulLocks().map(\.key) == ["vault/core/lock"])
            try await program.end(9)
            withExtendedLifetime(directory) {}
        }
    }

    @Test(.tags(.prove)) func `the Traefik proxy routes to an instance with slashes in its ID, until it deregisters`()
        async throws
    {
        try await DialectBench.run { bench in
            let proxy = Peer(port: try await freePorts(1)[0])
            try await bench.put(
                "/v1/agent/service/register",
                [
                    "Name": "web", "ID": "web/east/1", "Port": .int(bench.port),
                    "Tags": ["traefik.enable=true", "traefik.http.routers.web.rule=Path(`/livez`)"],
                ])
            let program = try BackgroundProgram([
                CondaProgram.path("traefik", in: "clients"), "--global.checkNewVersion=false",
                "--global.sendAnonymousUsage=false", "--entryPoints.web.address=127.0.0.1:\(proxy.port)",
                "--providers.consulCatalog.endpoint.address=127.0.0.1:\(bench.port)",
                "--providers.consulCatalog.exposedByDefault=false", "--providers.consulCatalog.watch=true",
                "--providers.providersThrottleDuration=10ms",
            ])
            try await eventually(within: .seconds(120)) { (try? await proxy.send("GET", "/livez"))?.status == 200 }
            try await bench.put("/v1/agent/service/deregister/web/east/1")
            try await eventually(within: .seconds(120)) { try await proxy.send("GET", "/livez").status == 404 }
            try await program.end(9)
        }
    }
}
