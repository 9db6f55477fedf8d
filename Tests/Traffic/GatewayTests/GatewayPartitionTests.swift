import ApusCoordination
import ApusPlacement
import ApusText
import TestSupport
import Testing

@testable import ApusGateway

@Suite struct GatewayPartitionTests {
    private func instance(_ server: ScriptedServer, _ number: Int, epoch: Int64 = 1, keys: String...) -> ServiceInstance
    {
        var instance = server.instance(of: "api")
        instance.metadata =
            PartitionAnnouncement(number: number, epoch: epoch, slots: Set(keys.map(PartitionRoute.slot))).label
            .metadata
        if number == 1 { instance.metadata["partition.process"] = "another" }
        return instance
    }

    /// Partition 1 is in another process and has "ann"; partition 2 has "bob".
    private func run(_ body: (Harness, ScriptedServer, ScriptedServer) async throws -> Void) async throws {
        let one = try await ScriptedServer.start(id: "one") { _ in .ok("one") }
        let two = try await ScriptedServer.start(id: "two", port: freePorts(1)[0]) { _ in .ok("two") }
        var routes = ["/token", "/header", "/plain"].map { GatewayRoute(.prefix($0), to: "api") }
        routes[0].partitionKey = .tokenSubject
        routes[1].partitionKey = .header("X-User")
        try await Harness.run(routes: routes) { harness in
            harness.set([instance(one, 1, keys: "ann"), instance(two, 2, keys: "bob")])
            try await body(harness, one, two)
        }
        await one.kill()
        await two.kill()
    }

    @Test func `a request goes to the owner of its key`() async throws {
        try await run { harness, one, _ async throws in
            for (claims, owner) in [
                (#"{"iss":"sub","sub":"ann"}"#, "one"), (#"{"sub":"bob"}"#, "two"), (#"{ "sub": "ann" }"#, "one"),
                (#"{"act":{"sub":"bob"},"sub":"\u0061nn"}"#, "one"), (#"{"sub":""#, "two"), ("", "two"),
            ] {
                let header = "Authorization: Bearer e30.\(Base64URL.encode(Array(claims.utf8))).x\r\n"
                #expect(try await harness.get("/token", headers: header).bodyText == owner, "\(claims)")
            }
            #expect(try await harness.get("/header", headers: "x-user: ann\r\n").bodyText == "one")
            #expect(try await harness.get("/header").bodyText == "two")
            let headers = "x-user: bob\r\nApus-Partition-Forwarded: 1\r\n"
            #expect(try await harness.get("/plain", headers: headers).bodyText == "one")
            #expect(one.requests.last?.header(ServicePartitions.forwardedHeader) == nil)
        }
    }

    @Test func `a slot without an owner gets 503, and its move keeps the connections`() async throws {
        try await run { harness, one, two in
            let client = try await RawConnection.connect(port: harness.port)
            func get(_ user: String, timeout: Int = 9000) async throws -> RawResponse {
                try await client.send(
                    "GET /header HTTP/1.1\r\nhost: localhost\r\nx-user: \(user)\r\napus-timeout-ms: \(timeout)\r\n\r\n")
                return try await client.response()
            }
            #expect(try await get("ann").bodyText == "one")
            let rejected = try await get("cy", timeout: 100)
            #expect(rejected.status == 503 && rejected.header("retry-after") == "1")
            harness.set([instance(one, 1, keys: "ann", "cy"), instance(two, 2, keys: "bob")])
            #expect(try await get("cy").bodyText == "one")
            #expect(one.requests.count == 2 && Set(one.requests.map(\.connection)).count == 1 && two.requests.isEmpty)
            await client.close()
        }
    }

    @Test func `a request for a dead owner waits for its successor`() async throws {
        let successor = try await ScriptedServer.start(id: "successor") { _ in .ok("successor") }
        try await run { harness, one, two in
            await two.kill()
            async let waiting = harness.get("/header", headers: "x-user: bob\r\n")
            #expect(try await harness.get("/plain").bodyText == "one")
            harness.set([
                instance(one, 1, keys: "ann"), instance(two, 2, keys: "bob"),
                instance(successor, 2, epoch: 2, keys: "bob"),
            ])
            let response = try await waiting
            #expect(response.bodyText == "successor" && one.requests.count == 1)
        }
        await successor.kill()
    }
}
