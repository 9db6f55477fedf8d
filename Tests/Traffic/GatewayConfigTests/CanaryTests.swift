import ApusGatewayConfig
import NIOHTTP1
import TestSupport
import Testing

@testable import ApusGateway

@Suite struct CanaryTests {
    private let time = ManualTime()

    private func policy(_ canary: String) -> String {
        "admin: 0\nthreads: 2\nroutes: [{to: old, canary: {to: new, minimumRequests: 10, interval: 1m, \(canary)}}]"
    }

    /// Sends requests and moves the clock until the canary is promoted or stopped.
    private func verdict(of gateway: Gateway) async throws -> String {
        try await eventually(within: .seconds(300)) {
            _ = try await gateway.tally(20, "/")
            try await eventually { await gateway.snapshot().inFlight == 0 }
            time.advance(by: .seconds(30))
            return try await !gateway.report().contains("running")
        }
        return try await gateway.report()
    }

    @Test func `a healthy canary reaches 100 percent`() async throws {
        try await serve(policy("steps: [0, 50, 100]"), backends: [Backend("old"), Backend("new")], time: time) {
            gateway async throws in
            #expect(try await gateway.tally(5, "/") == ["old": 5])
            let report = try await verdict(of: gateway)
            for part in ["promoted, 100 %", "passed 0 %", "passed 50 %", "passed 100 %"] {
                #expect(report.contains(part))
            }
            #expect(try await gateway.tally(10, "/") == ["new": 10])
        }
    }

    @Test func `a slow canary is stopped, and stays stopped until its plan changes`() async throws {
        let slow = try await Backend("new") { [time] _ in
            time.advance(by: .milliseconds(300))
            return (200, "new")
        }
        try await serve(policy("steps: [50, 100]"), backends: [Backend("old"), slow], time: time) {
            gateway async throws in
            let report = try await verdict(of: gateway)
            #expect(report.contains("stopped at 50 %") && report.contains("responses took more than 10 ms"))
            let same = try configuration(["routes: [{path: /more, to: old}]", policy("steps: [50, 100]")])
            try await gateway.update(policy: same.policy, settings: same.testSettings)
            #expect(try await gateway.tally(20, "/") == ["old": 20])
            let next = try configuration([policy("steps: [50, 100], revision: 2")])
            try await gateway.update(policy: next.policy, settings: next.testSettings)
            #expect(try await gateway.report().contains("running, 50 %"))
        }
    }

    @Test func `a canary with different responses is stopped before a client sees one`() async throws {
        let new = try await Backend("new")
        try await serve(policy("compare: bytes"), backends: [Backend("old"), new], time: time) { gateway async throws in
            #expect(
                try await verdict(of: gateway).contains("mirrored responses differed, such as GET /: the body differs"))
            #expect(new.requests.allSatisfy { $0["apus-mirror"] == ["1"] })
        }
    }

    @Test func `a mirror compares status and JSON, and gets no writes unless asked`() async throws {
        let old = try await Backend("old") { _ in (200, #"{"at":1,"items":[{"price":5}]}"#) }
        let new = try await Backend("new") {
            (
                $0.head.uri == "/status" ? 404 : 200,
                #"{"items": [{"price": \#($0.head.uri == "/price" ? 6 : 5)}], "at": 2}"#
            )
        }
        try await serve(
            "admin: 0\nroutes: [{to: old, mirror: {to: new, compare: {jsonExcept: at}}}]", backends: [old, new]
        ) { gateway async throws in
            try await gateway.ask("/", method: "POST")
            for path in ["/same", "/price", "/status"] { try await gateway.ask(path) }
            try await eventually { try await gateway.report().contains("3 compared, 2 different") }
            #expect(try await gateway.report().contains(#"GET /price: the body differs at "items.price""#))
            #expect(try await gateway.report().contains("GET /status: status 404 instead of 200"))
            #expect(new.requests.allSatisfy { $0.head.method == .GET })
        }
    }

    @Test func `a mirror that never responds delays no client, and its copies are bounded`() async throws {
        let policy = "admin: 0\nroutes: [{to: old, timeout: 1h, mirror: {to: new}}]"
        try await serve(policy, backends: [Backend("old"), Backend("new") { _ in nil }]) { gateway async throws in
            let count = MirrorFilter.maxInFlight + 2
            #expect(try await gateway.tally(count, "/") == ["old": count])
            #expect(try await gateway.report().contains("2 skipped"))
        }
    }
}
