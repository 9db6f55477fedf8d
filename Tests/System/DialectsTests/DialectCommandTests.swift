import ApusRPC
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusDialects

@Suite struct DialectCommandTests {
    struct Client: DialectClient {
        let port: Int

        func waitUntilReady() async throws {
            try await eventually { (try? await send("GET", "/readyz").status) == 200 }
        }
    }

    let apus: String

    init() throws {
        apus = try BuiltProgram.url("apus").path
    }

    @Test func `apus server serves the compatibility APIs and the console, whose state survives a kill`() async throws {
        let ports = try await freePorts(2)
        let (client, console) = (Client(port: ports[0]), Client(port: ports[1]))
        let server = try await EtcdServer(
            .apus(), flags: ["--dialects", "\(ports[0])", "--open-dialects", "--console", "\(ports[1])"])
        try await client.waitUntilReady()
        let token = try String(contentsOfFile: "\(server.members[0].dataPath)/console-token", encoding: .utf8)
        let bearer = ["Authorization": "Bearer \(token.dropLast())"]
        try await client.registerWithConsul("c", check: ["TTL": "1h", "Status": "passing"])
        try await client.registerWithEureka("eureka-1")
        let session = try JSONValue(parsing: Array(await client.put("/v1/session/create", ["Name": "billing"]).utf8))
        try await client.send("PUT", "/v1/kv/greeting?acquire=\(session["ID"].stringValue ?? "")", body: "hello")

        try await server.members[0].kill()
        try server.members[0].start()
        try await client.waitUntilReady()
        #expect(try await client.passing() == ["c", "eureka-1"])
        #expect(try await client.send("GET", "/v1/kv/greeting?raw").bodyText == "hello")
        try await client.put("/eureka/apps/WEB/eureka-1")
        try await eventually {
            (try? await console.send("GET", "/instances", headers: bearer).bodyText.contains("web")) == true
        }
        try await eventually {
            try await console.send("GET", "/locks", headers: bearer).bodyText.contains("<code>billing (")
        }
        #expect(try await console.send("GET", "/instances").status == 401)
        try await server.members[0].stop()
    }

    @Test func `by default, a client needs the token that the first start creates`() async throws {
        let ports = try await freePorts(2)
        let (inside, beside) = (Client(port: ports[0]), Client(port: ports[1]))
        let server = try await EtcdServer(.apus(), flags: ["--dialects", "\(inside.port)"])
        let directory = server.folder.file("dialects")
        let words = [
            apus, "dialects", "--endpoints", server.endpointList, "--listen", "\(beside.port)", "--data-dir", directory,
        ]
        func checkedToken(of client: Client, in directory: String) async throws -> String {
            try await client.waitUntilReady()
            let file = "\(directory)/registry-token"
            let token = String(try String(contentsOfFile: file, encoding: .utf8).dropLast())
            #expect(try FileManager.default.attributesOfItem(atPath: file)[.posixPermissions] as? Int == 0o600)
            #expect(try await client.send("GET", "/v1/catalog/services").status == 403)
            #expect(try await client.send("GET", "/v1/catalog/services?token=\(token)").status == 200)
            return token
        }
        var tokens = [try await checkedToken(of: inside, in: server.members[0].dataPath)]
        for _ in 0..<2 {
            let dialects = try BackgroundProgram(words)
            let token = try await checkedToken(of: beside, in: directory)
            try await dialects.wait(for: "the token in \(directory)/registry-token")
            #expect(try await dialects.end() == 0)
            #expect(!dialects.output.contains(token))
            tokens.append(token)
        }
        #expect(tokens[0] != tokens[1])
        #expect(tokens[1] == tokens[2])
        withExtendedLifetime(server) {}
    }

    @Test func `the token file closes the registry, and the log warns of a shared ID but has no token`() async throws {
        let (server, client) = try await (EtcdServer(.apus()), Client(port: freePorts(1)[0]))
        let (token, file) = (RegistryTokenTests.token, server.folder.file("tokens"))
        defer { withExtendedLifetime(server) {} }
        try token.write(toFile: file, atomically: false, encoding: .utf8)
        let dialects = try BackgroundProgram([
            apus, "dialects", "--endpoints", server.endpointList, "--listen", "\(client.port)", "--log-level", "debug",
            "--registry-token-file", file,
        ])
        try await client.waitUntilReady()
        #expect(try await client.send("GET", "/v1/catalog/services").status == 403)
        for host: JSONValue in ["127.0.0.1", "127.0.0.2"] {
            try await client.put("/v1/agent/service/register?token=\(token)", ["Name": "web", "Address": host])
        }
        try await dialects.wait(for: "IDs must be unique")
        #expect(try await dialects.end() == 0)
        #expect(!dialects.output.contains(token))
    }

    @Test(.tags(.system))
    func `apus dialects survives an outage of etcd, and registers all instances again after a restore`()
        async throws
    {
        let etcd = try await EtcdServer(.etcd(isDurable: true))
        let (member, backup) = (etcd.members[0], etcd.folder.file("backup"))
        let client = Client(port: try await freePorts(1)[0])
        let words = [apus, "dialects", "--endpoints", etcd.endpointList, "--listen", "\(client.port)"]
        let first = try BackgroundProgram(words + ["--open-dialects"])
        try await client.waitUntilReady()
        try await client.registerWithConsul("moved", port: 1)
        try await member.kill()
        try FileManager.default.copyItem(atPath: member.dataPath, toPath: backup)
        try member.start()
        try await eventually { try await client.send("PUT", "/v1/kv/back").status == 200 }
        try await client.registerWithConsul("moved", port: 2)
        try await client.registerWithConsul("new", check: ["TTL": "1h", "Status": "passing"])
        try await client.registerWithEureka("other")
        let all = ["moved", "new", "other"]
        try await eventually { try await client.passing() == all }

        try await member.kill()
        try FileManager.default.removeItem(atPath: member.dataPath)
        try FileManager.default.moveItem(atPath: backup, toPath: member.dataPath)
        #expect(try await client.passing() == all)
        try member.start()
        let listing = ForeignProgram([
            apus, "ctl", "--endpoints", etcd.endpointList, "get", "--prefix", "apus/services/web/",
        ])
        try await eventually {
            #expect(try await client.passing() == all)
            return ["web/new", "web/other", #""port":2,"#].allSatisfy(try await listing.outcome().output.contains)
        }
        try await client.put("/v1/agent/check/pass/service:new")
        #expect(try await first.end() == 0)
    }

    @Test(arguments: [
        (["server", "--dns", "0"], "need --dialects"), (["dialects", "--listen", "99999"], "'99999' is not a port"),
        (["server", "--open-dialects"], "need --dialects"),
        (["server", "--dialects", "192.0.2.1:8500", "--open-dialects"], "remove --open-dialects"),
        (["dialects", "--listen", "192.0.2.1:8500", "--open-dialects"], "remove --open-dialects"),
        (["server", "--dialects", "0", "--dns", "0"], "add --dns-clients 127.0.0.0/8"),
        (["dialects", "--open-dialects", "--dns", "0"], "add --dns-clients 127.0.0.0/8"),
        (["dialects", "--dns", "0", "--dns-clients", "10.0.0.1/8"], "'10.0.0.1/8' is not a network"),
        (["dialects", "--self-preservation", "soon"], "'soon' is not a duration"),
        (["dialects", "--registry-token-file", "/dev/null"], "token file /dev/null: there is no token"),
    ])
    func `an invalid flag is named`(words: [String], reason: String) async throws {
        let (status, output) = try await ForeignProgram([apus] + words).outcome()
        #expect(status == 64 && output.contains(reason), "\(output)")
    }

    /// These tests sleep for fixed times, so they can fail on a busy machine.
    @Test(.tags(.prove), .enabled(if: Search.isWhole)) func `the tests of py-consul's repository pass`() async throws {
        try await ForeignProgram([
            ForeignProgram.tests.appending(path: "System/Peers/Dialects/consul_suite.sh").path, apus,
        ])
        .run()
    }
}
