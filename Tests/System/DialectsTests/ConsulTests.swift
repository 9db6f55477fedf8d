import ApusCoordination
import ApusPrimitives
import ApusRPC
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusDialects

@Suite struct ConsulTests {
    @Test(.tags(.system)) func `py-consul registers, finds, writes, listens and locks`() async throws {
        try await DialectBench.run { try await PythonPeer(packages: "registry").run("consul_client.py", "\($0.port)") }
    }

    @Test func `a session that is not renewed loses its lock, after its TTL and then the lock delay`() async throws {
        let time = ManualTime()
        try await DialectBench.run(time: time) { bench in
            let holder = try await session(bench, ["TTL": "10s", "LockDelay": "20s"])
            let next = try await session(bench, [:])
            #expect(try await bench.put("/v1/kv/lock?acquire=\(holder)") == "true")
            time.advance(by: .seconds(9))
            try await bench.put("/v1/session/renew/\(holder)")
            let renewed = time.now
            try await time.pass { try await bench.put("/v1/kv/lock?acquire=\(next)") == "true" }
            #expect(time.now - renewed >= .seconds(30))
            #expect(try await bench.put("/v1/kv/lock?release=\(holder)") == "false")
            #expect(try await bench.send("PUT", "/v1/session/renew/\(holder)").status == 404)
        }
    }

    @Test func `only one of the contenders at two servers gets the lock`() async throws {
        try await DialectBench.run { first in
            try await DialectBench.run(sharing: first.store) { second in
                let winners = Locked<[String]>([])
                try await (0..<20).concurrently { number in
                    let id = try await session(first, [:])
                    let reply = try await [first, second][number % 2].put("/v1/kv/lock?acquire=\(id)")
                    if reply == "true" { winners.withLock { $0.append(id) } }
                }
                let holders = try await second.json("/v1/kv/lock").elements.compactMap { $0["Session"].stringValue }
                #expect(holders.count == 1 && winners.withLock { $0 } == holders)
            }
        }
    }

    @Test func `the list of locks has no released or deleted key`() async throws {
        try await DialectBench.run { bench in
            let id = try await session(bench, ["Name": "billing"])
            for key in ["a/held", "released", "tree/gone"] { try await bench.put("/v1/kv/\(key)?acquire=\(id)") }
            try await bench.put("/v1/kv/released?release=\(id)")
            try await bench.send("DELETE", "/v1/kv/tree?recurse")
            #expect(
                try await bench.store.consulLocks().map { [$0.key, $0.holder] } == [["a/held", "billing (\(id))"]])
        }
    }

    @Test func `a blocking query waits for its own service, and not with an index from the future`() async throws {
        try await DialectBench.run { bench in
            let index = try await bench.consulIndex(of: "/v1/health/service/web")
            async let reply = bench.passing("&index=\(index)")
            try await eventually { bench.catalog.waiters.count == 1 }
            try await bench.put("/v1/agent/service/register", ["Name": "other"])
            #expect(try await bench.consulIndex(of: "/v1/health/service/web?wait=1ms&index=\(index)") == index)
            try await bench.registerWithConsul("a")
            #expect(try await reply == ["a"])
            #expect(try await bench.passing("&index=18446744073709551615") == ["a"])
            let missing = try await bench.send("GET", "/v1/kv/none?raw&index=99999")
            #expect(missing.status == 404 && missing.body.isEmpty)
            #expect(bench.catalog.waiters.count == 0)
        }
    }

    @Test func `bad requests are rejected with the reason, and register nothing`() async throws {
        let register = "PUT /v1/agent/service/register"
        let checks = Array(repeating: #"{"TTL":"1s"}"#, count: Registration.maximumChecks + 1).joined(separator: ",")
        let cases: [(request: String, body: String, status: Int, reason: String)] = [
            (register, "{", 400, "Invalid JSON"), (register, "[]", 400, "must be an object"),
            (register, "{}", 400, "Name is missing"),
            (register, #"{"Name":"a\u0000"}"#, 400, "control"),
            (register, #"{"Name":"Consul"}"#, 400, "reserved"),
            (register, #"{"Name":"a","Port":65536}"#, 400, "Port must be"),
            (register, #"{"Name":"a","Tags":"x"}"#, 400, "Tags must be"),
            (register, #"{"Name":"a","Address":"h; x"}"#, 400, "not a host name"),
            (register, #"{"Name":"a","Checks":[{"TTL":"soon"}]}"#, 400, "Checks[0].TTL must be a duration"),
            (register, #"{"Name":"a","Check":{"TCP":"none"}}"#, 400, "Check.Interval is missing"),
            (register, #"{"Name":"a","Check":{"HTTP":"/health","Interval":"1s"}}"#, 400, "http or https URL"),
            (register, #"{"Name":"a","Checks":[\#(checks)]}"#, 400, "more than 100"),
            (
                register, #"{"Name":"a","Tags":["\#(String(repeating: "x", count: Registration.maximumBytes))"]}"#, 400,
                "at most"
            ),
            ("PUT /v1/kv/big", String(repeating: "x", count: ConsulEntry.maximumValueBytes + 1), 413, "more than"),
            ("PUT /v1/kv/", "", 400, "key is missing"), ("PUT /v1/kv/a?cas=1&acquire=b", "", 400, "Only one"),
            ("GET /v1/kv/a?index=-1", "", 400, "index must be"), ("GET /v1/kv/a?wait=5", "", 400, "wait must be"),
            ("GET /v1/kv/a?dc=other", "", 500, "No path to datacenter"),
            ("GET /v1/kv/a?ns=team", "", 501, "not supported"),
            ("GET /v1/catalog/nodes?filter=Nod==a", "", 400, "no selector Nod"),
            ("PUT /v1/session/create", #"{"TTL":"1s"}"#, 400, "TTL must be from"),
            ("PUT /v1/txn", #"[{"KV":{"Verb":"set","Key":"a","Value":"!"}}]"#, 400, "[0].KV.Value must be Base64"),
            ("PUT /v1/catalog/deregister", #"{"Node":"apus"}"#, 400, "whole cluster"),
        ]
        try await DialectBench.run { bench in
            for (request, body, status, reason) in cases {
                let response = try await bench.send(String(request.prefix(3)), String(request.dropFirst(4)), body: body)
                #expect(response.status == status && response.bodyText.contains(reason), "\(reason): \(response)")
            }
            #expect(bench.catalog.services.isEmpty)
        }
    }

    @Test(arguments: [
        ("Port == 80 and blue in Tags", true), ("Port != 80 or `red` not in Tags", true), ("not (Port == 80)", false),
        ("Port == 80 or Port == 1 and Port == 2", true), (#"Meta["a.b"] == "x\"y""#, true),
        ("Meta.none is empty", true),
        ("Tags is not empty and Tags not contains blue", false), ("Checks.Status == critical", true),
        (#""a.b" in Meta"#, true),
    ])
    func `filters follow Consul's grammar`(text: String, matches: Bool) throws {
        let value: JSONValue = [
            "Port": 80, "Tags": ["blue"], "Meta": ["a.b": "x\"y"],
            "Checks": [["Status": "passing"], ["Status": "critical"]],
        ]
        #expect(try ConsulFilter(text).matches(value) == matches)
    }

    @Test(arguments: [
        "Port", "Port ==", "(Port == 1", "Port == \"1", "a == 1 b", String(repeating: "not ", count: 40) + "a == 1",
    ])
    func `a malformed filter is rejected`(text: String) {
        #expect(throws: Problem.self) { try ConsulFilter(text) }
    }

    private func session(_ bench: DialectBench, _ definition: JSONValue) async throws -> String {
        let reply = try await bench.put("/v1/session/create", definition)
        return try #require(try JSONValue(parsing: Array(reply.utf8))["ID"].stringValue)
    }
}
