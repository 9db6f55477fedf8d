import ApusPrimitives
import ApusResilience
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusCassandra

@Suite struct ClientTests {
    @Test(.tags(.system)) func `statements, batches, conditions and pages`() async throws {
        let cluster = try await TestCluster()
        let cassandra = try await cluster.client { $0.maxPreparedStatements = 2 }
        try await cassandra.execute(
            "CREATE TABLE orders (customer text, id int, items list<text>, PRIMARY KEY (customer, id))")
        // begin
        try await cassandra.execute("INSERT INTO orders (customer, id, items) VALUES (?, ?, ?)", "ada", 1, ["tea"])

        let write = CQLStatement("UPDATE orders SET items = ? WHERE customer = ? AND id = ?", ["jam"], "ada", 2)
        try await cassandra.execute(write.idempotent(), options: CQLOptions(consistency: .quorum))

        let claim = try await cassandra.execute(
            "INSERT INTO orders (customer, id) VALUES (?, ?) IF NOT EXISTS", "ada", 2)
        var items: [String] = []
        for try await row in cassandra.rows(CQLStatement("SELECT items FROM orders WHERE customer = ?", "ada")) {
            items += try row.value("items", as: [String].self)
        }
        // end
        #expect(!claim.wasApplied && claim.rows.first?["items"] == .list([.text("jam")]) && items == ["tea", "jam"])
        #expect(try await cluster.seen().map(\.level) == [.localQuorum, .quorum, .localQuorum, .localQuorum])

        let literal = CQLStatement("INSERT INTO t (k, v) VALUES (20, 'x')")
        try await cassandra.execute(batch: (1..<20).map { put($0) } + [literal, write], kind: .unlogged)
        try await cluster.seen()
        var keys: [Int] = []
        for try await row in cassandra.rows(CQLStatement("SELECT k FROM t"), options: CQLOptions(pageSize: 5)) {
            keys.append(try row.value("k"))
        }
        #expect(try await cluster.seen().count == 5 && keys.sorted() == Array(1...20))
        #expect(cassandra.topology.prepared.withLock { $0.count } <= 2)

        try await cassandra.execute(put(1, "too old"), options: CQLOptions(timestamp: 1))
        try await cassandra.execute(CQLStatement(put(1).text, 1, CQLValue.unset))
        #expect(try await cassandra.execute(get(1)).rows.first?["v"] == .text("x"))
        try await cassandra.execute(put(1).text, 1, String?.none)
        let row = try #require(await cassandra.execute(get(1)).rows.first)
        #expect(try row.value("v", as: String?.self) == nil)
        await expectError(.invalid, naming: "null in column v") { try row.value("v", as: String.self) }
        await expectError(.invalid, naming: "no column w") { try row.value("w", as: String?.self) as Any }
    }

    @Test(.tags(.system)) func `what is wrong with a statement is named, and it is not sent again`() async throws {
        let cluster = try await TestCluster()
        let cassandra = try await cluster.client { $0.maxRequestBytes = 1_000 }
        await expectError(.invalid, naming: "selekt") { try await cassandra.execute("SELEKT ?", 1) }
        await expectError(.invalid, naming: "nowhere") { try await cassandra.execute("SELECT * FROM nowhere") }
        await expectError(.alreadyExists) { try await cassandra.execute("CREATE TABLE t (k int PRIMARY KEY)") }
        await expectError(.invalid, naming: "2 markers and 1") { try await cassandra.execute(put(1).text, 1) }
        await expectError(.invalid, naming: "for v: this integer") { try await cassandra.execute(put(1).text, 1, 2) }
        await expectError(.invalid, naming: "USE") { try await cassandra.execute("use system") }
        await expectError(.invalid, naming: "batch") { try await cassandra.execute(batch: []) }
        await expectError(.invalid, naming: "1000") {
            try await cassandra.execute(put(1, String(repeating: "x", count: 999)))
        }
        for options in [
            CQLOptions(serialConsistency: .one), CQLOptions(timestamp: -1), CQLOptions(consistency: .serial),
        ] {
            await expectError(.invalid) { try await cassandra.execute(put(1).idempotent(), options: options) }
        }
        #expect(try await cluster.seen().count == 1)
        await expectError(.invalid, naming: "other") {
            try await patient(cluster.url(keyspace: "other")).execute(get(1))
        }
        await expectError(.invalid, naming: "only a") { try await patient(cluster.url("datacenter=z")).execute(get(1)) }
        cassandra.close()
        await expectError(.closed) { try await cassandra.execute(get(1)) }
    }

    @Test(.tags(.system)) func `responses that overtake each other reach their own callers`() async throws {
        let cluster = try await TestCluster()
        let cassandra = try await cluster.client(at: 0)
        try await cluster.cause("jitter 0")
        try await withThrowingDiscardingTaskGroup { group in
            for key in 0..<300 {
                group.addTask {
                    let value = String(repeating: "\(key)", count: key == 7 ? 300_000 : 1)
                    try await cassandra.execute(put(key, value))
                    #expect(try await cassandra.execute(get(key)).rows.first?["v"] == .text(value))
                }
            }
        }
        #expect(try await Set(cluster.seen().map(\.timestamp)).count == 600)
    }

    @Test(.tags(.system), arguments: [[], ["--old"]])
    func `statements go to the local replicas of their keys, also after the ring has changed`(arguments: [String])
        async throws
    {
        let places = ["a/1", "a/1", "a/2", "a/2", "a/2", "b/1"]
        let cluster = try await TestCluster(places, copies: "'a': 2, 'b': 1", arguments: arguments)
        let cassandra = try await cluster.client()
        try await cassandra.execute("CREATE TABLE pairs (a text, b int, PRIMARY KEY ((a, b)))")
        for (fault, nodes) in [("heal", [0, 1, 2, 3, 4]), ("leave 3", [0, 1, 2, 4]), ("join 3", [0, 1, 2, 3, 4])] {
            try await cluster.cause(fault)
            try await cassandra.awaitNodes(nodes.count)
            for key in 0..<60 { try await cassandra.execute("INSERT INTO pairs (b, a) VALUES (?, ?)", -key, "é\(key)") }
            let seen = try await cluster.seen()
            #expect(seen.allSatisfy { $0.wasReplica } && Set(seen.map(\.node)) == Set(nodes))
        }
        try await patient(cluster.url("datacenter=b")).execute(put(1))
        #expect(try await cluster.seen().map(\.node) == [5])
    }

    @Test(.tags(.system))
    func `a change of the schema waits for all nodes, and a table with new types is prepared anew`() async throws {
        let cluster = try await TestCluster()
        try await cluster.cause("mute 0 1 2")
        let (cassandra, other) = (try await cluster.client(at: 0), try await cluster.client())
        try await cassandra.execute(put(1))
        try await other.execute("DROP TABLE t")
        try await other.execute("CREATE TABLE t (k bigint PRIMARY KEY, v text)")
        try await cassandra.execute(put(2))
        #expect(try await other.execute(get(2)).rows.count == 1)

        try await cluster.cause("lag 1")
        let change = Task { try await other.execute("CREATE TABLE u (k int PRIMARY KEY)") }
        try await eventually { (try? await cassandra.execute("SELECT * FROM u")) != nil }
        let coordinator = try await other.topology.nodes[0].connection()
        let soon = Deadline(after: .milliseconds(300), from: TimeSource.continuous.now())
        #expect(await !other.topology.awaitSchema(of: coordinator, until: soon))
        try await cluster.cause("heal")
        #expect(try await change.value.warnings.isEmpty)
    }

    @Test(.tags(.system)) func `with TLS and a password both ends are checked`() async throws {
        let folder = try TemporaryDirectory()
        let files = [
            "server": [TestCertificates.server, TestCertificates.serverKey, TestCertificates.authority],
            "client": [TestCertificates.client, TestCertificates.clientKey], "ca": [TestCertificates.authority],
        ]
        for (name, parts) in files {
            try parts.joined(separator: "\n").write(toFile: folder.file(name), atomically: false, encoding: .utf8)
        }
        let (trust, own) = ("ssl_ca_certs=\(folder.file("ca"))", "ssl_certfile=\(folder.file("client"))")
        let cluster = try await TestCluster(
            arguments: ["--tls", folder.file("server"), "--login", "ada:p@ss"], start: "cassandras://ada:p%40ss@",
            parameters: [trust, own, "ssl_server_name=localhost"])
        try await cluster.client().execute(put(1))
        let byName = "localhost:\(cluster.ports[0])/shop?\(trust)"
        #expect(try await patient("cassandras://ada:p%40ss@\(byName)&\(own)").execute(get(1)).rows.count == 1)
        let failures: [(String, CassandraError.Code)] = [
            ("cassandras://ada:wrong@\(byName)&\(own)", .denied), ("cassandras://\(byName)&\(own)", .denied),
            ("cassandras://ada:p%40ss@\(byName)", .unreachable), (cluster.url("ssl_server_name=other"), .unreachable),
            (cluster.url().replacing("\(trust)&", with: ""), .unreachable),
            ("cassandra://127.0.0.1:\(cluster.ports[0])", .unreachable),
        ]
        for (url, code) in failures { await expectError(code) { try await patient(url).execute(get(1)) } }
    }

    @Test func `the page shows code that runs`() throws {
        let code = try ["Tests/Data/CassandraTests/ClientTests.swift", "Examples/Notes/Notes.swift"].flatMap {
            try PageSamples.blocks(of: $0, from: "// begin", to: "// end")
        }
        #expect(try PageSamples.missing(code, from: "docs/guides/data/cassandra.md") == [])
    }
}
