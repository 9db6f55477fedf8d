import ApusCoordination
import ApusPlacement
import NIOCore
import TestSupport
import Testing

@testable import ApusGateway

/// Tests each balancing algorithm with one slow instance, one in a distant zone and one that is dead.
@Suite struct ChoiceTests {
    // MARK: In simulated time

    /// Returns how many of 400 sequential requests each instance gets.
    private func simulate(_ configuration: EndpointTable.Configuration, weightOfOne: Int = 100, slowHangs: Bool = false)
        -> [String: Int]
    {
        let latency: [String: Int64] = ["one": 5, "two": 5, "slow": 200, "far": 20, "dead": 1]
        let instances = latency.keys.sorted().enumerated().map { index, id in
            ServiceInstance(
                service: "api", id: id, host: "127.0.0.1", port: 1000 + index, weight: id == "one" ? weightOfOne : 100,
                zone: id == "far" ? "there" : "here")
        }
        let set = EndpointSet(service: "api", table: configuration, seed: 1) { _ in instances }
        var now = NIODeadline.uptimeNanoseconds(1_000_000_000)
        var counts: [String: Int] = [:]
        for _ in 0..<400 {
            var tried: [EndpointTable.ID] = []
            while let selection = set.select(besides: tried, at: now) {
                let id = selection.endpoint.instance.id
                now = now + .milliseconds(latency[id] ?? 0)
                _ = set.record(selection, id == "dead" ? .unreachable : .success, at: now)
                if !slowHangs || id != "slow" { set.finish(selection, at: now) }
                counts[id, default: 0] += 1
                if id != "dead" { break }
                tried.append(selection.lease.id)
            }
        }
        #expect(counts["dead", default: 0] < 20, "five failures, and a probe now and then")
        return counts
    }

    @Test func `round robin divides requests equally`() {
        let counts = simulate(.init(balancing: .roundRobin))
        for id in ["one", "two", "slow", "far"] { #expect(abs(counts[id, default: 0] - 100) < 15, "\(id)") }
    }

    @Test func `weighted balancing divides requests by weight`() {
        let counts = simulate(.init(balancing: .weighted), weightOfOne: 300)
        #expect(abs(counts["one", default: 0] - 200) < 20)
        for id in ["two", "slow", "far"] { #expect(abs(counts[id, default: 0] - 67) < 15, "\(id)") }
    }

    @Test func `least request avoids a busy instance`() {
        #expect(simulate(.init(balancing: .leastRequest), slowHangs: true)["slow"] == 1)
    }

    @Test func `lowest latency avoids the slow instance`() {
        let counts = simulate(.init(balancing: .lowestLatency))
        // The slow instance wins only against the dead one, which fails too rarely to be ejected.
        #expect(counts["slow", default: 0] < 60)
        #expect(min(counts["one", default: 0], counts["two", default: 0]) > counts["far", default: 0])
    }

    // MARK: Over sockets

    /// Returns the instance that each sequential request reaches. A request is a path and a header line with its CR LF.
    private func owners(
        of requests: [(path: String, header: String)], header: String? = nil, changing: (inout GatewaySettings) -> Void
    ) async throws -> [String] {
        var servers: [ScriptedServer] = []
        for id in ["one", "two", "far"] { servers.append(try await ScriptedServer.start(id: id) { _ in .ok(id) }) }
        let dead = try await ScriptedServer.start(id: "dead", port: freePorts(1)[0]) { _ in .silence }
        await dead.kill()
        var route = GatewayRoute(.prefix("/api"), to: "api", maxAttempts: 4)
        route.routingHeader = header
        var owners: [String] = []
        try await Harness.run(routes: [route], changing: changing) { harness in
            harness.set(
                (servers + [dead]).map { server in
                    var instance = server.instance(of: "api")
                    instance.zone = server.id == "far" ? "there" : "here"
                    return instance
                })
            for request in requests {
                let response = try await harness.get(request.path, headers: request.header)
                #expect(response.status == 200)
                owners.append(response.bodyText)
            }
        }
        for server in servers { await server.kill() }
        return owners
    }

    @Test func `with a consistent hash, a path or a header keeps its instance`() async throws {
        let paths = (0..<60).map { (path: "/api/\($0 % 20)?page=\($0)", header: "") }
        let byPath = try await owners(of: paths) { $0.balancing = .consistentHash }
        #expect(Array(byPath[0..<20]) == Array(byPath[20..<40]) && Array(byPath[20..<40]) == Array(byPath[40...]))
        #expect(Set(byPath).count == 3)
        let sessions = (0..<20).map { (path: "/api/\($0)", header: "X-Session: ann\r\n") }
        let bySession = try await owners(of: sessions, header: "x-session") { $0.balancing = .consistentHash }
        #expect(Set(bySession).count == 1)
    }

    @Test func `instances in the local zone are preferred`() async throws {
        let requests = (0..<40).map { (path: "/api/\($0)", header: "") }
        let near = try await owners(of: requests) { $0.zone = ZonePreference("here", enoughShare: 0.5) }
        #expect(Set(near) == ["one", "two"])
        let far = try await owners(of: requests) { $0.zone = ZonePreference("there") }
        #expect(Set(far) == ["far"])
    }
}
