import ApusCoordination
import ApusPlacement
import ApusPrimitives
import ApusRPC
import ApusResilience
import TestSupport
import Testing

/// Each balancer of a client does what its name says, with one slow instance, one in a far zone and one that is dead.
@Suite struct ChoiceTests {
    /// Makes calls one by one. Each response advances the clock by its latency.
    private func counts(
        _ calls: Int, _ balancing: Balancing, zone: ZonePreference? = nil, weightOfOne: Int = 100,
        key: @Sendable (Int) -> String? = { _ in nil }
    ) async throws -> [String: Int] {
        let time = ManualTime()
        var servers: [StubServer] = []
        for (id, latency) in [("one", 5), ("two", 5), ("slow", 200), ("far", 20)] {
            servers.append(
                try await StubServer.start(id) { _ in
                    time.advance(by: .milliseconds(latency))
                    return .json("{}")
                })
        }
        var instances = servers.map { $0.instance(weight: $0.id == "one" ? weightOfOne : 100) }
        instances.append(try await StubServer.refusing("dead"))
        for index in instances.indices { instances[index].zone = instances[index].id == "far" ? "there" : "here" }
        try await ClientBench.run(
            others: instances, time: time.source,
            changing: {
                $0.balancing = balancing
                $0.zone = zone
                $0.policy.retryBudget = .init(floorPerSecond: 1_000)
            }
        ) { bench in
            for number in 0..<calls {
                var request = ServiceRequest("GET", "/")
                request.routingKey = key(number)
                let answer = try await bench.client.send(request, to: "api")
                #expect(answer.status == 200)
            }
        }
        defer { #expect(servers.reduce(0) { $0 + $1.calls.count } == calls) }
        for server in servers { await server.close() }
        return Dictionary(uniqueKeysWithValues: servers.map { ($0.id, $0.calls.count) })
    }

    @Test func `round robin gives each instance the same share`() async throws {
        let counts = try await counts(200, .roundRobin)
        for (id, count) in counts { #expect(abs(count - 50) < 8, "\(id)") }
    }

    @Test func `weighted balancing gives each instance its share`() async throws {
        let counts = try await counts(240, .weighted, weightOfOne: 300)
        #expect(abs(counts["one"]! - 120) < 12)
        for id in ["two", "slow", "far"] { #expect(abs(counts[id]! - 40) < 8, "\(id)") }
    }

    @Test func `least request avoids a busy instance`() async throws {
        let slow = try await StubServer.start("slow") { _ in .silence }
        var quick: [StubServer] = []
        for id in ["one", "two", "far"] { quick.append(try await StubServer.start(id) { _ in .json("{}") }) }
        let answered = Locked(0)
        try await ClientBench.run(quick + [slow], others: [StubServer.refusing("dead")], time: ManualTime().source) {
            bench in
            try await withThrowingTaskGroup(of: Void.self) { group in
                for number in 1...100 {
                    group.addTask { if try await bench.send("GET").status == 200 { answered.withLock { $0 += 1 } } }
                    try await eventually { answered.withLock { $0 } + slow.calls.count == number }
                }
                group.cancelAll()
            }
        }
        #expect(slow.calls.count <= 1)
    }

    @Test func `lowest latency avoids the slow instance`() async throws {
        let counts = try await counts(400, .lowestLatency)
        // One in ten: when the other one drawn is the dead one, which fails too seldom to be ejected.
        #expect(counts["slow"]! < 80 && counts["one"]! > 80 && counts["two"]! > 80)
    }

    @Test func `with a consistent hash a key stays where it is`() async throws {
        for key in ["ann", "bob", "cid"] {
            let counts = try await counts(30, .consistentHash) { _ in key }
            #expect(counts.values.sorted() == [0, 0, 0, 30], "\(key)")
        }
        let many = try await counts(200, .consistentHash) { "\($0)" }
        #expect(many.values.allSatisfy { $0 > 0 })
    }

    @Test func `instances in the client's zone come first, and others serve when there are none`() async throws {
        let near = try await counts(100, .leastRequest, zone: ZonePreference("here"))
        #expect(near["far"] == 0)
        let alone = try await counts(100, .leastRequest, zone: ZonePreference("nowhere"))
        #expect(alone.values.allSatisfy { $0 > 0 })
        let far = try await counts(100, .leastRequest, zone: ZonePreference("there"))
        #expect(far["far"] == 100)
    }
}
