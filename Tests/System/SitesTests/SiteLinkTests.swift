import ApusPrimitives
import ApusRPC
import ApusResilience
import ApusSiteHealth
import ApusSites
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system, .alone)) struct SiteLinkTests {
    private let echo = RPCMethod<String, String>("Test.Echo", .safe)
    private let act = RPCMethod<String, String>("Test.Act")

    @Test func `a call returns the output or the problem`() async throws {
        try await SiteWorld.with(1, 1) { world in
            let rejection = Problem.tooManyRequests("Later.", retryAfter: .seconds(3))
            let bulk = RPCMethod<[UInt8], [UInt8]>("Test.Bulk")
            world.start(
                "a", "b",
                exposing: [
                    SiteMethod(echo) { $0 }, SiteMethod(act) { _ in throw rejection }, SiteMethod(bulk) { $0 + $0 },
                ])
            try await world.wait(until: world["a"], sees: .up, .up)
            #expect(try await world["a"].call(echo, "é", at: "b") == "é")
            #expect(try await problem { try await world["a"].call(act, "", at: "b") } == rejection)
            #expect(try await world["a"].call(bulk, Array(repeating: 1, count: 3 << 20), at: "b").count == 6 << 20)
            #expect(
                try await problem { try await world["a"].call(bulk, Array(repeating: 1, count: 5 << 20), at: "b") }?
                    .status == 413)
            #expect(
                try await problem { try await world["a"].call(RPCMethod<Int, Int>("Test.Echo"), 1, at: "b") }?.status
                    == 422)
            #expect(
                try await problem { try await world["a"].call(RPCMethod<Int, Int>("Test.No"), 1, at: "b") }?.status
                    == 501)
            #expect(try await problem { try await world["a"].call(echo, "", at: "z") }?.status == 404)
            await world.stop("b")
            try await eventually {
                try await problem { try await world["a"].call(act, "", at: "b") }?.isBeforeWork == true
            }
            #expect(try await problem { try await world["a"].call(echo, "", at: "b") }?.status == 503)
        }
    }

    @Test func `a failure at another site is not blamed on the calling service`() async throws {
        try await SiteWorld.with(1, 1) { world in
            let (hang, header) = (RPCMethod<String, String>("Test.Hang"), ServiceResponse.failedServiceHeader)
            // The other site names a service that also runs at the calling site.
            let failing = SiteMethod(act) { _ in
                var problem = Problem.internalError()
                problem.headers[header] = "order"
                throw problem
            }
            let rejecting = SiteMethod(echo) { _ in throw Problem.notFound("None.") }
            world.start("a", "b", exposing: [failing, rejecting, SiteMethod(hang) { _ in try await Signal().value }])
            try await world.wait(until: world["a"], sees: .up, .up)
            let rejected = try await problem { try await world["a"].call(echo, "", at: "b") }
            #expect(rejected?.status == 404 && rejected?.headers[header] == nil)
            let failed = try await problem { try await world["a"].call(act, "", at: "b") }
            let late = try await problem {
                let deadline = Deadline(after: .milliseconds(100), from: TimeSource.continuous.now())
                return try await Deadline.$current.withValue(deadline) { try await world["a"].call(hang, "", at: "b") }
            }
            await world.stop("b")
            let unreachable = try await problem { try await world["a"].call(act, "", at: "b") }
            #expect([failed, late, unreachable].map { $0?.status } == [500, 504, 503])
            #expect(
                [failed, late, unreachable].map { $0?.headers[header] } == Array(repeating: "other-site", count: 3))
        }
    }

    @Test func `a call that times out is cancelled at the callee, and affects no other call`() async throws {
        try await SiteWorld.with(1) { world in
            let (release, begun, cancelled) = (Signal<String>(), Signal<Void>(), Locked(0))
            let waiting = SiteMethod(act) { _ in
                begun.send()
                defer { if Task.isCancelled { cancelled.withLock { $0 += 1 } } }
                return try await release.value
            }
            world.start("a", exposing: [waiting])
            try await world.wait(until: world.observer(), sees: .up)
            // This network is not started, so a slow probe on a busy machine cannot end its calls.
            let network = SiteNetwork(world.map, local: nil, logger: .silent)
            async let patient = network.call(act, "", at: "a")
            try await begun.value
            try await eventually {
                let deadline = Deadline(after: .milliseconds(100), from: TimeSource.continuous.now())
                let found = try await problem {
                    try await Deadline.$current.withValue(deadline) { try await network.call(act, "", at: "a") }
                }
                #expect(found?.status == 504)
                return cancelled.withLock { $0 > 0 }
            }
            release.send("done")
            #expect(try await patient == "done")
        }
    }

    @Test func `a wrong key and another site at an address are named`() async throws {
        try await SiteWorld.with(1, 1) { world in
            world.start("a", "b")
            try await world.wait(until: world["a"], sees: .up, .up)
            try await world.wait(until: world["b"], sees: .up, .up)
            var (otherKey, swapped) = (world.map, world.map)
            otherKey.key = SiteKey()
            swapped.sites[0].links = world.map.sites[1].links
            for (map, words) in [(otherKey, "not in the local site file"), (swapped, "is the site b, not a")] {
                let network = SiteNetwork(map, local: nil, logger: .silent)
                #expect(
                    try await problem { try await network.call(echo, "", at: "a") }?.detail?.contains(words) == true)
                #expect(await SiteOperator(map).survey()["a"]?.failures.first?.contains(words) == true)
            }
        }
    }

    @Test func `the traffic on a link cannot be read, changed or replayed`() async throws {
        try await SiteWorld.with(1) { world in
            let (calls, port) = (Locked(0), world.map.sites[0].links[0].port)
            let counting = SiteMethod(act) { text in
                calls.withLock { $0 += 1 }
                return text
            }
            world.start("a", exposing: [counting])
            try await world.wait(until: world.observer(), sees: .up)
            let relay = try await LinkRelay(to: port)
            var map = world.map
            map.sites[0].links[0].port = relay.port
            let network = SiteNetwork(map, local: nil, logger: .silent)
            _ = try await network.call(act, "a secret", at: "a")
            let (request, answers) = relay.state.withLock { ($0.requests[0], $0.responses[0]) }
            #expect(!String(decoding: request + answers, as: UTF8.self).contains(/secret|Test\.Act|APUS|apus\.link/))

            let replay = try await RawConnection.connect(port: port)
            try await replay.send(request)
            try await replay.waitUntilClosed()
            await replay.close()
            #expect(calls.withLock { $0 } == 1)

            let other = SiteNetwork(map, local: nil, logger: .silent)
            _ = try await other.call(act, "", at: "a")
            relay.state.withLock { $0.repeatsNext = true }
            _ = try? await other.call(act, "", at: "a")
            // The repeated record ends the connection, before or after the first copy has run.
            try await eventually {
                _ = try? await other.call(echo, "", at: "a")
                return relay.state.withLock { $0.requests.count } == 3
            }
            #expect(calls.withLock { $0 } <= 3)

            relay.state.withLock { $0.damagesFrom = 0 }
            let changed = try await problem { try await network.call(act, "more", at: "a") }
            #expect(changed?.status == 503 && changed?.isBeforeWork == false)
        }
    }

    @Test func `calls avoid an endpoint that has fallen silent, and return over new connections`() async throws {
        try await SiteWorld.with(2) { world in
            for endpoint in 0..<2 {
                world.start("a", endpoint: endpoint, exposing: [SiteMethod(echo) { _ in "\(endpoint)" }])
            }
            var (map, relays) = (world.map, [LinkRelay]())
            for endpoint in 0..<2 {
                relays.append(try await LinkRelay(to: map.sites[0].links[endpoint].port))
                map.sites[0].links[endpoint].port = relays[endpoint].port
            }
            let network = world.observer(map: map)
            try await world.wait(until: network, sees: .up)
            let first = try #require(Int(try await network.call(echo, "", at: "a")))
            relays[first].state.withLock { $0.isSilent = true }
            try await eventually { (try? await network.call(echo, "", at: "a")) == "\(1 - first)" }
            relays[1 - first].state.withLock { $0.isSilent = true }
            #expect(try await problem { try await network.call(echo, "", at: "a") }?.status == 503)
            relays[first].state.withLock { $0.isSilent = false }
            try await eventually { (try? await network.call(echo, "", at: "a")) == "\(first)" }
        }
    }

    @Test func `a process without an endpoint sees a site start, its load and clock, and its own site die`()
        async throws
    {
        try await SiteWorld.with(1, 1, 1) { world in
            var settings = SiteWorld.settings
            settings.clockError = .seconds(-3600)
            world.reports.withLock { $0["b"] = SiteReport(isReady: false, load: .nan) }
            world.start("a", "c")
            world.start("b", settings: settings)
            let network = world.observer(at: "a")
            try await world.wait(until: network, sees: .up, .starting, .up)
            world.reports.withLock { $0["b"] = SiteReport(load: 7) }
            await world.stop("a")
            try await world.wait(until: network, sees: .down, .up, .up)
            let view = network.view
            #expect(view.hasMajority && view["b"]?.load == 1 && abs((view["b"]?.clockOffset?.seconds ?? 0) + 3600) < 30)
            #expect(
                try JSONDecoder().decode(SiteView.self, from: JSONEncoder().encode(view))["b"]?.latency
                    == view["b"]?.latency)
        }
    }
}
