import ApusObservability
import ApusPlacement
import ApusPrimitives
import ApusResilience
import Logging
import TestSupport
import Testing

@testable import ApusRPC

/// The policy that the calls of a service go through.
@Suite struct PolicyTests {
    @Test func `a service has a policy of its own, and those beyond the bound share one`() {
        var policies = ClientPolicies(ServiceClientSettings().policy)
        func name(_ service: String) -> String {
            policies.callee(service, on: ManualTime().source, Logger(label: "test")).policy.name
        }
        for number in 0..<ClientPolicies.maxServices { #expect(name("s\(number)") == "s\(number) client") }
        #expect(name("one too many") == "other clients" && name("s0") == "s0 client")
        #expect(policies.update(.off).count == ClientPolicies.maxServices + 1)
    }

    @Test func `a call that the policy rejects is a 503 with the reason and a retry time`() async throws {
        let server = try await StubServer.start("one") { _ in .json(#"{"name":"mug"}"#) }
        try await ClientBench.run(
            [server], time: ManualTime().source,
            changing: { $0.policy.rateLimit = .init(permits: 2, per: .seconds(60)) }
        ) { bench in
            for _ in 0..<2 { _ = try await bench.get() }
            let error = await #expect(throws: Problem.self) { try await bench.send("GET") }
            #expect(error?.status == 503 && error?.extensions["policy"] == "rate-limited")
            #expect(error?.retryAfter != nil)
            #expect(server.calls.count == 2)
        }
    }

    @Test func `the policy is replaced while it is in use`() async throws {
        let server = try await StubServer.start("one") { _ in .json(#"{"name":"mug"}"#) }
        try await ClientBench.run([server], time: ManualTime().source) { bench in
            _ = try await bench.get()
            var policy = ServiceClientSettings().policy
            policy.rateLimit = .init(permits: 1, per: .seconds(60))
            bench.client.update(policy)
            _ = try await bench.get()
            await #expect(throws: Problem.self) { try await bench.send("GET") }
            bench.client.update(.off)
            _ = try await bench.get()
        }
    }

    @Test func `an attempt that times out is retried elsewhere if that is safe, and otherwise is a 504`() async throws {
        let time = ManualTime()
        // An attempt is late only once a silent instance has counted it.
        let outwait: @Sendable (SeenCall) -> StubReply = { _ in
            time.advance(by: .seconds(10))
            return .silence
        }
        func shortTimeout(_ settings: inout ServiceClientSettings) {
            settings.policy.attemptTimeout = .seconds(10)
            settings.policy.deadline = .seconds(3_600)
            settings.policy.retry = RetryPolicy(baseDelay: .zero)
            settings.blameAfter = .seconds(3_600)
            settings.balancing = .roundRobin
            settings.outliers = OutlierConfiguration(consecutiveFailures: 1_000_000)
            settings.breaker = .init(minimumCalls: 1_000)
        }
        let silent = try await StubServer.start("silent", outwait)
        let good = try await StubServer.start("good") { _ in .json("{}") }
        try await ClientBench.run([silent, good], time: time.source, changing: shortTimeout) { bench in
            for _ in 0..<10 {
                let answer = try await bench.send("GET")
                #expect(answer.status == 200)
            }
            #expect(silent.calls.count > 0)
        }
        // The breaker of the only other instance is open: then the silent one is asked again.
        let mute = try await StubServer.start("mute", outwait)
        let broken = try await StubServer.start("broken") { _ in .problem(500) }
        try await ClientBench.run([mute, broken], time: time.source) {
            shortTimeout(&$0)
            $0.breaker = .init(minimumCalls: 1, openFor: .seconds(3_600))
        } _: { bench in
            while broken.calls.isEmpty { _ = try? await bench.send("GET") }
            let before = mute.calls.count
            let error = await #expect(throws: Problem.self) { try await bench.send("GET") }
            #expect(error?.status == 504 && mute.calls.count == before + 3)
        }
        let alone = try await StubServer.start("alone", outwait)
        try await ClientBench.run([alone], time: time.source, changing: shortTimeout) { bench in
            let write = await #expect(throws: Problem.self) { try await bench.send("POST") }
            #expect(write?.status == 504, "it may have been carried out")
            #expect(alone.calls.count == 1)
            let read = await #expect(throws: Problem.self) { try await bench.send("GET") }
            #expect(read?.status == 504)
            #expect(alone.calls.count == 4)
        }
    }

    @Test(arguments: ["3600", "3600 \t", "\(HTTPDate(unixSeconds: HTTPDate.now.unixSeconds + 3600))"])
    func `the only instance is not retried before its Retry-After`(wait: String) async throws {
        let busy = try await StubServer.start("busy") { _ in .problem(503, headers: [("retry-after", wait)]) }
        try await ClientBench.run([busy]) { bench in
            let answer = try await bench.send("GET")
            #expect(answer.status == 503)
            #expect(busy.calls.count == 1)
        }
        let good = try await StubServer.start("good") { _ in .json("{}") }
        let full = try await StubServer.start("full") { _ in .problem(503, headers: [("retry-after", wait)]) }
        try await ClientBench.run([full, good]) { bench in
            for _ in 0..<10 {
                let answer = try await bench.send("GET")
                #expect(answer.status == 200)
            }
        }
    }

    @Test(arguments: [
        (500, "x-none", true), (404, "x-none", false), (503, ServiceResponse.failedServiceHeader, false),
        (503, ServiceResponse.unprocessedHeader, false), (429, ServiceResponse.unprocessedHeader, false),
    ])
    func `the breaker of a service counts its own faults, and is named in the rejection`(
        status: Int, header: String, opens: Bool
    ) async throws {
        let server = try await StubServer.start("one") { _ in .problem(status, headers: [(header, "other")]) }
        try await ClientBench.run([server], time: ManualTime().source) { bench in
            bench.client.update(.init(breaker: .init(minimumCalls: 3)), of: "api")
            bench.client.update(.off)
            for _ in 0..<3 {
                let answer = try await bench.send("GET")
                #expect(answer.status == status)
            }
            let problem = await #expect(throws: Problem.self) { try await bench.get() }
            #expect(problem?.extensions["policy"] == (opens ? "api calls breaker" : nil))
            #expect(server.calls.count == (opens ? 3 : 4))
        }
    }

    @Test func `a dead instance does not open the breaker of its service`() async throws {
        let server = try await StubServer.start("one") { _ in .json("{}") }
        try await ClientBench.run(
            [server], others: [StubServer.refusing("dead")], changing: { $0.balancing = .roundRobin }
        ) { bench in
            bench.client.update(.init(retry: RetryPolicy(), breaker: .init(minimumCalls: 1)), of: "api")
            for _ in 0..<10 {
                let answer = try await bench.send("GET")
                #expect(answer.status == 200)
            }
        }
    }
}
