import ApusEdge
import ApusPrimitives
import ApusResilience
import EdgeSimulation
import TestSupport
import Testing

struct TierTests {
    /// A clock that is wrong by an hour, and that the test advances.
    private func clock(_ hours: Int, _ ahead: Locked<Duration>) -> TimeSource {
        let offset: @Sendable () -> Duration = { ahead.withLock { $0 } + .seconds(3_600 * hours) }
        return TimeSource(
            now: { TimeSource.continuous.now() + offset() },
            sleepUntil: { try await TimeSource.continuous.sleep(until: $0 - offset()) })
    }

    @Test func `a read has its tier and age, and is stale while offline, even with clock skew`() async throws {
        try await TestFleet.with { fleet in
            let (ahead, link) = (Locked(Duration.zero), BadLink())
            let center = try await fleet.center {
                $0.readPolicy = ReadPolicy(ttl: .seconds(600), maxStale: .seconds(1_200))
            }
            try await fleet.admin(center).put("limit", [90])
            let node = try fleet.node(at: center, over: link) { $0.time = clock(1, ahead) }
            let car = try await fleet.device(at: node) { $0.time = clock(-1, ahead) }
            let van = try await fleet.device("van", at: node)
            let readings = [try await car.read("limit"), try await van.read("limit"), try await car.read("limit")]
            #expect(
                readings.map(\.tier) == [.cloud, .edge, .device]
                    && readings.allSatisfy { $0.value == [90] && !$0.isStale })
            #expect(try await car.read("nothing").value == nil)

            link.condition = .down
            try await eventually { !node.status.isConnected }
            ahead.withLock { $0 = .seconds(700) }
            let late = try await fleet.device("late", at: node).read("limit")
            #expect(late.tier == .edge && late.isStale && late.age >= .seconds(700) && late.age < .seconds(1_300))
            await fleet.stop("node")
            let alone = try await car.read("limit")
            #expect(alone.tier == .device && alone.isStale && alone.value == [90])
            ahead.withLock { $0 = .seconds(1_801) }
            #expect(await failure { try await car.read("limit") } == .unavailable)
            #expect(await failure { try await car.read("") } == .invalid)
        }
    }

    @Test func `concurrent reads share one fetch`() async throws {
        try await TestFleet.with { fleet in
            let (fetches, open) = (Locked(0), Signal<Void>())
            let center = try await fleet.center(origin: { _ in
                fetches.withLock { $0 += 1 }
                try await open.value
                return [1]
            })
            let node = try fleet.node(at: center)
            let devices = [try await fleet.device("a", at: node), try await fleet.device("b", at: node)]
            try await withThrowingTaskGroup { group in
                for index in 0..<40 { group.addTask { try await devices[index % 2].read("map").value } }
                try await eventually { node.uplink.cache.waiting == 2 }
                open.send()
                for try await value in group { #expect(value == [1]) }
            }
            #expect(fetches.withLock { $0 } == 1)
        }
    }

    @Test func `a prediction runs at the nearest tier that has the model`() async throws {
        try await TestFleet.with { fleet in
            let (center, features): (String, [Float]) = (try await fleet.center(), [40, 5, 0.5, 90, 2, 0])
            let node = try fleet.node(at: center)
            let bare = try fleet.node("bare", at: center, over: BadLink(roundTrip: .milliseconds(100))) {
                $0.holdsModel = false
            }
            let car = try await fleet.device(at: node)
            #expect(await failure { try await car.judge(features) } == .unavailable)
            try await fleet.admin(center).publish(SyntheticRoad.model())
            try await eventually { car.status.model == 1 }
            let (thin, far) = (
                try await fleet.device("thin", at: node) { $0.holdsModel = false },
                try await fleet.device("far", at: bare)
            )
            let judgements = [
                try await car.judge(features), try await thin.judge(features), try await far.judge(features),
            ]
            #expect(judgements.map(\.tier) == [.device, .edge, .cloud])
            #expect(judgements.allSatisfy { $0.isAlarm && $0.version == 1 && $0.score == judgements[0].score })
            #expect(try await ContinuousClock().measure { _ = try await far.judge(features) } >= .milliseconds(100))
            #expect(await failure { try await far.judge([1]) } == .invalid)
        }
    }

    @Test func `a device starts offline with its settings and its model`() async throws {
        try await TestFleet.with { fleet in
            let (center, link) = (try await fleet.center(), BadLink())
            try await fleet.admin(center).publish(SyntheticRoad.model(steps: 10))
            try await fleet.admin(center).set(["limit": "90"])
            let node = try fleet.node(at: center)
            let before = try await fleet.device(at: node)
            try await eventually { before.settings == ["limit": "90"] }
            await fleet.stop("car")
            link.condition = .down
            let after = try await fleet.device(at: node, over: link)
            #expect(after.settings == ["limit": "90"] && !after.status.isConnected)
            #expect(try await after.judge([1, 2, 3, 4, 5, 6]).tier == .device)
            #expect(await failure { try await fleet.device(at: node) } == .storage)
        }
    }

    @Test func `only the credentials of the fleet are accepted, each at its own tier`() async throws {
        try await TestFleet.with { fleet in
            let (center, other) = (try await fleet.center(), EdgeCredential.newFleet())
            let node = try fleet.node(at: center)
            let stranger = try await fleet.device(at: node, credential: other.center.issue(.device, named: "car"))
            try await eventually { stranger.status.problem?.contains("does not accept this credential") == true }
            #expect(
                await failure { try await EdgeOperator(centers: [center], credential: other.operator).status() }
                    == .denied)

            let own = try fleet.keys.center.issue(.node, named: "n")
            #expect(await failure { try own.issue(.node, named: "m") } == .denied)
            #expect(
                await failure { try await EdgeLink.Dialer(own).connect(to: EdgeAddress("127.0.0.1:\(node.port)")) }
                    == .denied)
            let link = try await EdgeLink.Dialer(own).connect(to: EdgeAddress(center))
            defer { link.close() }
            #expect(await failure { try await link.call(.operate, timeout: .seconds(60)) { _ in } } == .denied)
            #expect(
                await failure { try await link.call(.reports, timeout: .seconds(60)) { $0.write(count: 99) } }
                    == .invalid)

            let van = try await EdgeLink.Dialer(own.issue(.device, named: "van")).connect(
                to: EdgeAddress("127.0.0.1:\(node.port)"))
            defer { van.close() }
            let report = try EdgeReport(device: "car", stream: 1, sequence: 1, content: .event([]))
            #expect(
                await failure {
                    try await van.call(.reports, timeout: .seconds(60)) { EdgeReport.write([report], to: &$0) }
                } == .denied)
        }
    }

    @Test func `a silent connection does not take a slot`() async throws {
        try await TestFleet.with { fleet in
            let center = try await fleet.center { $0.maxNodes = 1 }
            let port = try #require(center.split(separator: ":").last.flatMap { Int($0) })
            let silent = try await RawConnection.connect(port: port)
            let node = try fleet.node(at: center)
            try await eventually { node.status.isConnected }
            #expect(!silent.isClosed)
            await silent.close()
        }
    }

    @Test func `a center enforces its connection limit`() async throws {
        try await TestFleet.with { fleet in
            let center = try await fleet.center { ($0.maxNodes, $0.syncInterval) = (1, .seconds(60)) }
            let node = try fleet.node(at: center)
            try await eventually { node.status.isConnected }
            #expect(await failure { try await fleet.admin(center).status() } == .unavailable)
        }
    }
}
