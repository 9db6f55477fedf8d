import ApusChannels
import ApusPrimitives
import ApusRedis
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct ConnectionTests {
    @Test func `users, passwords, databases and Unix sockets come from the URL`() async throws {
        let server = try await RedisServer([
            "user default on >secret ~* &* +@all", "user ada on >p@ss ~ada:* +@all", "unixsocket s",
        ])
        let place = "127.0.0.1:\(server.port)"
        await expectError("NOAUTH") { try await client(server.url).send("PING") }
        await expectError("WRONGPASS") { try await client("redis://ada:wrong@\(place)").send("PING") }
        await expectError("ERR") { try await client("redis://:secret@\(place)/99").send("PING") }
        let ada = try client("redis://ada:p%40ss@\(place)/3?client_name=mine")
        try await ada.set("ada:1", to: "x")
        #expect(try await ada.send("CLIENT", "GETNAME").text() == "mine")
        await expectError("NOPERM") { try await ada.set("bert:1", to: "x") }
        await expectError("NOPERM") { try await ada.subscribe(to: ["news"]) { _ in } }
        #expect(try await client("unix://:secret@\(server.folder.file("s"))?db=3").get("ada:1") == "x")
        #expect(try await client("redis://:secret@\(place)").get("ada:1") == nil)
    }

    @Test func `a server without HELLO is spoken to in RESP2`() async throws {
        let server = try await RedisServer([#"rename-command HELLO """#])
        #expect(try await client(server.url).send("HGETALL", "none") == .array([]))
    }

    @Test func `TLS checks the server, and shows the client's certificate`() async throws {
        let folder = try TemporaryDirectory()
        let files = [
            "ca": TestCertificates.authority, "server": TestCertificates.server,
            "server-key": TestCertificates.serverKey,
            "client": TestCertificates.client, "client-key": TestCertificates.clientKey,
        ]
        for (name, text) in files { try Data(text.utf8).write(to: folder.url.appending(path: name)) }
        let server = try await RedisServer([
            "port 0", "tls-port {0}", "tls-cert-file \(folder.file("server"))",
            "tls-key-file \(folder.file("server-key"))",
            "tls-ca-cert-file \(folder.file("ca"))",
        ])
        let (url, own) = (
            "rediss://localhost:\(server.port)?",
            "ssl_certfile=\(folder.file("client"))&ssl_keyfile=\(folder.file("client-key"))"
        )
        #expect(try await client(url + own + "&ssl_ca_certs=\(folder.file("ca"))").send("PING").text() == "PONG")
        // The certificate has the name localhost, and no address.
        let byAddress = "valkeys://127.0.0.1:\(server.port)?\(own)&"
        let authority = "ssl_ca_certs=\(folder.file("ca"))"
        let inline = TestCertificates.authority.replacing("+", with: "%2B").replacing(" ", with: "+")
        try await ForeignProgram(
            ["sh", "-c", "mkdir roots && cp ca roots/ca.pem && openssl rehash roots"], in: folder.url
        ).run()
        let accepted = [
            byAddress + "ssl_cert_reqs=none", byAddress + "ssl_cert_reqs=CERT_NONE", byAddress + "skip_verify=true",
            byAddress + "ssl_check_hostname=False&" + authority,
            "\(url)\(own)&ssl_cert_reqs=required&ssl_min_version=772&ssl_ca_data="
                + inline.replacing("\n", with: "%0A"),
            "\(url)\(own)&ssl_ca_path=\(folder.file("roots"))",
        ]
        for url in accepted { #expect(try await client(url).send("PING").text() == "PONG", "\(url)") }
        let unverified = [
            byAddress + authority, byAddress + "ssl_check_hostname=false", "\(url)\(own)&ssl_cert_reqs=optional",
        ]
        for wrong in unverified + [url + own, url + authority, server.url] {
            await #expect(throws: RedisError.self) {
                try await client(wrong) { $0.timeout = .milliseconds(200) }.send("PING")
            }
        }
    }

    @Test func `commands of concurrent tasks share writes`() async throws {
        let server = try await RedisServer()
        let redis = try client(server.url)
        try await redis.send("PING")
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<2_000 { group.addTask { try await redis.increment("n") } }
        }
        let stats = try await redis.send("INFO", "stats").text()
        #expect(try await redis.get("n") == "2000")
        #expect(try #require(stats.firstMatch(of: /total_reads_processed:(\d+)/).flatMap { Int($0.1) }) < 2_000)
        #expect(stats.contains("total_connections_received:1\r\n"))
    }

    @Test func `a command waits for a restart and a load, and a write with a lost reply is not repeated`() async throws
    {
        let server = try await RedisServer()
        let redis = try client(server.url)
        try await redis.send("DEBUG", "POPULATE", 2_000)
        try await redis.send("SAVE")
        server.setPaused(true)
        let write = Task.immediate { try await redis.increment("n") }
        let read = Task.immediate { try await redis.get("key:7") }
        try await server.kill()
        #expect(await expectError("unavailable") { try await write.value }?.mayHaveHappened == true)
        async let later = redis.increment("n")
        try await server.start(["--key-load-delay", "200", "--loading-process-events-interval-bytes", "1024"])
        #expect(try await read.value == "value:7")
        #expect(try await later == 1)
        #expect(try await server.cli("INFO", "errorstats").contains("LOADING"))
    }

    @Test func `a silent server costs a timeout, and what waits for it is bounded`() async throws {
        let server = try await RedisServer()
        let redis = try client(server.url) {
            ($0.timeout, $0.maxPendingCalls, $0.maxPendingBytes) = (.seconds(1), 10, 1_000)
        }
        try await eventually { (try? await redis.send("PING")) != nil }
        server.setPaused(true)
        var calls = [Task.immediate { try await redis.increment("n") }]
        await expectError("overloaded") { try await redis.set("large", to: Bytes([UInt8](repeating: 0, count: 1_000))) }
        calls += (0..<9).map { _ in Task.immediate { try await redis.increment("n") } }
        #expect(await expectError("overloaded") { try await redis.increment("n") }?.mayHaveHappened == false)
        for call in calls { #expect(await expectError("timeout") { try await call.value }?.mayHaveHappened == true) }
        #expect(await expectError("timeout") { try await redis.increment("n") }?.mayHaveHappened == false)
        server.setPaused(false)
        try await eventually { (try? await redis.send("PING")) != nil }
    }

    @Test func `a busy or read-only server is asked again, a full one is not`() async throws {
        let server = try await RedisServer(["busy-reply-threshold 10"])
        let (redis, other) = (try client(server.url), try client(server.url))
        let first = try await redis.send("CLIENT", "ID")
        async let endless = try? other.evaluate(RedisScript("while true do end"))
        try await eventually { try await server.cli("PING").hasPrefix("BUSY") }
        let held = Task.immediate { try await redis.increment("n") }
        try await server.cli("SCRIPT", "KILL")
        #expect(await endless == nil)
        #expect(try await held.value == 1)

        try await server.cli("REPLICAOF", "127.0.0.1", "\(try await freePorts(1)[0])")
        async let rejected = redis.pipeline([RedisCommand("GET", "n"), RedisCommand("INCR", "n")])
        try await eventually { try await server.cli("INFO", "errorstats").contains("READONLY") }
        try await server.cli("REPLICAOF", "NO", "ONE")
        #expect(try await rejected == [.bytes("1"), .integer(2)])
        // The name of a server that has become a replica is resolved again.
        #expect(try await redis.send("CLIENT", "ID") != first)

        try await server.cli("CONFIG", "SET", "maxmemory", "1")
        #expect(await expectError("OOM") { try await redis.increment("n") }?.retry == .never)
    }

    @Test func `exclusive connections, replies and waiting messages are bounded`() async throws {
        let server = try await RedisServer()
        let redis = try client(server.url) {
            ($0.timeout, $0.maxExclusiveConnections, $0.maxReplyBytes, $0.maxPendingMessages) = (
                .seconds(1), 1, 1_000, 5
            )
        }
        try await eventually { (try? await redis.withConnection { try await $0.send("PING") }) != nil }
        _ = try await redis.withConnection { _ in
            await expectError("overloaded") { try await redis.send("BLPOP", "l", 1) }
        }
        await expectError("unexpected reply") { try await redis.send("ECHO", String(repeating: "x", count: 1_001)) }

        let gate = Signal<Void>()
        let slow = try await Ear.listening { hear in
            try await redis.subscribe(to: ["news"]) {
                hear($0)
                try await gate.value
            }
        }
        try await eventually { try await server.cli("PUBLISH", "news", "x") == "0" }
        gate.send()
        try await slow.wait(for: .listening, times: 2)
        #expect(
            slow.events.prefix(7) == [.listening] + repeatElement(.message("x", channel: "news"), count: 5) + [
                .interrupted
            ])
    }

    @Test func `keys are followed while their slot moves, and afterwards`() async throws {
        let cluster = try await RedisDeployment.shared(.cluster)
        let (redis, keys) = (try client(cluster.url), ["{moving}1", "{moving}2"])
        for key in keys { try await redis.set(key, to: "1") }
        let source = try await cluster.primary(of: keys[0])
        let target = cluster.servers[source === cluster.servers[0] ? 1 : 0]
        let (slot, id) = (try await source.cli("CLUSTER", "KEYSLOT", keys[0]), try await target.cli("CLUSTER", "MYID"))
        try await target.cli("CLUSTER", "SETSLOT", slot, "IMPORTING", source.cli("CLUSTER", "MYID"))
        try await source.cli("CLUSTER", "SETSLOT", slot, "MIGRATING", id)
        try await source.cli("MIGRATE", "127.0.0.1", "\(target.port)", keys[0], "0", "30000")
        #expect(try await redis.pipeline(keys.map { RedisCommand("INCR", $0) }) == [.integer(2), .integer(2)])
        #expect(try await redis.transaction([RedisCommand("INCR", keys[0])]) == [.integer(3)])

        async let both = redis.send("MGET", keys)
        try await source.cli("MIGRATE", "127.0.0.1", "\(target.port)", keys[1], "0", "30000")
        for server in [target] + cluster.servers.prefix(3) {
            try await server.cli("CLUSTER", "SETSLOT", slot, "NODE", id)
        }
        #expect(try await both == .array([.bytes("3"), .bytes("2")]))
        #expect(try await redis.increment(keys[1]) == 3)
        await expectError("CROSSSLOT") { try await redis.send("MGET", "a", "b") }
    }

    @Test func `unavailable sentinels are skipped, and a wrong name is reported`() async throws {
        let url = try await RedisDeployment.shared(.sentinel).url
        let silent = try await RedisServer()
        silent.setPaused(true)
        let others = "127.0.0.1:\(try await freePorts(1)[0]),127.0.0.1:\(silent.port),"
        #expect(try await client(url.replacing("://", with: "://" + others)).send("ROLE")[0].text() == "master")
        let error = await expectError("invalid") { try await client(url + "x").send("PING") }
        #expect(error?.message.contains("no primary 'mainx'") == true)
        withExtendedLifetime(silent) {}
    }
}
