import ApusPlacement
import ApusPrimitives
import ApusResilience
import NIOCore
import TestSupport
import Testing

@testable import ApusGRPC

/// Each balancer of a client does what its name says, with one slow server, one in a far zone and one that is dead.
@Suite struct ChoiceTests {
    private final class Counts: Sendable {
        private let counts = Locked<[String: Int]>([:])
        /// Once this is set, the slow server also waits for as long as has elapsed since this time.
        let slowSince = Locked<MonotonicTime?>(nil)

        subscript(_ name: String) -> Int { counts.withLock { $0[name] ?? 0 } }
        var names: Set<String> { counts.withLock { Set($0.keys) } }

        func called(_ name: String) { counts.withLock { $0[name, default: 0] += 1 } }
        func reset() { counts.withLock { $0 = [:] } }
    }

    private let patient = GRPCCallOptions(timeout: .seconds(20))

    private func withServers(
        _ names: [String], _ counts: Counts, _ backends: [GRPCBackend] = [],
        _ body: @Sendable ([GRPCBackend]) async throws -> Void
    ) async throws {
        guard let name = names.first else { return try await body(backends) }
        let service = GRPCService("test.Choice") { service in
            service.unary(raw: "Call") { request, _ in
                counts.called(name)
                if name == "slow" {
                    let now = TimeSource.continuous.now()
                    let since: MonotonicTime = counts.slowSince.withLock { $0 } ?? now
                    let more: Duration = now - since
                    try await TimeSource.continuous.sleep(for: more + .milliseconds(50))
                }
                return request
            }
        }
        let isDead = name == "dead"
        var settings = GRPCServerSettings()
        if isDead { settings.port = try await freePorts(1)[0] }
        let port = try await withServer([service], settings: settings) { port, _ in
            if !isDead {
                let backend = GRPCBackend(
                    .host("127.0.0.1", port: port), weight: name == "one" ? 300 : 100,
                    zone: name == "far" ? "there" : "here")
                try await withServers(Array(names.dropFirst()), counts, backends + [backend], body)
            }
            return port
        }
        guard isDead else { return }
        let backend = GRPCBackend(.host("127.0.0.1", port: port), zone: "here")
        try await withServers(Array(names.dropFirst()), counts, backends + [backend], body)
    }

    /// Calls `body` when the client has all the connections that it can have.
    private func run(
        _ changing: @escaping @Sendable (inout GRPCClientSettings) -> Void,
        _ body: @escaping @Sendable (GRPCClient, Counts) async throws -> Void
    ) async throws {
        let counts = Counts()
        try await withServers(["one", "two", "slow", "far", "dead"], counts) { backends in
            var settings = GRPCClientSettings()
            changing(&settings)
            let client = try GRPCClient(resolver: .backends { $0(backends) }, settings: settings)
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { try await client.run() }
                _ = try await client.unary(raw: "test.Choice/Call", ByteBuffer(), options: patient)
                try await eventually { client.core.states.count { $0 == .ready } == 4 }
                counts.reset()
                try await body(client, counts)
                await client.stop()
                group.cancelAll()
            }
        }
    }

    private func call(_ client: GRPCClient, times: Int, key: @Sendable (Int) -> String? = { _ in nil }) async throws {
        for number in 0..<times {
            var options = patient
            options.routingKey = key(number)
            _ = try await client.unary(raw: "test.Choice/Call", ByteBuffer(), options: options)
        }
    }

    @Test(.timeLimit(.minutes(1))) func `round robin spreads calls evenly`() async throws {
        try await run({ $0.balancing = .roundRobin }) { client, counts in
            try await call(client, times: 40)
            for name in ["one", "two", "slow", "far"] { #expect(counts[name] == 10, "\(name)") }
        }
    }

    @Test(.timeLimit(.minutes(1))) func `weighted gives each its share`() async throws {
        try await run({ $0.balancer = .weighted }) { client, counts in
            try await call(client, times: 60)
            #expect(abs(counts["one"] - 30) <= 2)
            for name in ["two", "slow", "far"] { #expect(abs(counts[name] - 10) <= 2, "\(name)") }
        }
    }

    @Test(.timeLimit(.minutes(1))) func `least request avoids a busy server`() async throws {
        try await run({ $0.balancer = .leastRequest }) { client, counts in
            try await withThrowingTaskGroup(of: Void.self) { callers in
                for _ in 0..<8 { callers.addTask { try await call(client, times: 40) } }
                try await callers.waitForAll()
            }
            #expect(counts["slow"] * 2 < counts["one"])
        }
    }

    @Test(.timeLimit(.minutes(1))) func `lowest latency avoids the slow server`() async throws {
        let start = TimeSource.continuous.now()
        try await run({ $0.balancer = .lowestLatency }) { client, counts in
            // Keep the slow server the slowest, even if a call to another server stalls.
            counts.slowSince.withLock { $0 = start }
            try await call(client, times: 200)
            #expect(counts["slow"] < 20)
        }
    }

    @Test(.timeLimit(.minutes(1))) func `with a consistent hash a key stays on its server`() async throws {
        try await run({ $0.balancer = .consistentHash }) { client, counts in
            for key in ["ann", "bob", "cid"] {
                counts.reset()
                try await call(client, times: 5) { _ in key }
                #expect(counts.names.count == 1, "\(key)")
            }
            try await call(client, times: 100) { "\($0)" }
            #expect(counts.names == ["one", "two", "slow", "far"])
        }
    }

    @Test(.timeLimit(.minutes(1)), arguments: ["here", "there"])
    func `servers of the own zone come first`(zone: String) async throws {
        try await run({
            $0.balancer = .leastRequest
            $0.zone = ZonePreference(zone)
        }) { client, counts in
            try await call(client, times: 40)
            #expect(counts.names.isSubset(of: zone == "there" ? ["far"] : ["one", "two", "slow"]))
        }
    }
}
