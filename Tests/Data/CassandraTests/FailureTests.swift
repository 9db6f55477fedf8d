import ApusPrimitives
import ApusResilience
import TestSupport
import TestTiers
import Testing

@testable import ApusCassandra

@Suite(.tags(.system)) struct FailureTests {
    private let claim = CQLStatement("INSERT INTO t (k, v) VALUES (?, 'first') IF NOT EXISTS", 9)

    @Test func `only what is idempotent is sent again, with the same timestamp, and at most three times`() async throws
    {
        let cluster = try await TestCluster(["a/1", "a/2", "a/3", "a/4"])
        let cassandra = try await cluster.client()
        let faults: [(String, CassandraError.Code)] = [
            ("drop", .unreachable), ("garble", .unexpectedReply), ("0x1001", .overloaded), ("0x0000", .failed),
        ]
        for (fault, code) in faults {
            for statement in [put(1), claim.idempotent()] {
                try await cluster.cause("next \(fault)")
                await expectError(code, mayHaveHappened: true) { try await cassandra.execute(statement) }
                #expect(try await cluster.seen().count == 1)
            }
            for statement in [put(1).idempotent(), get(1)] {
                try await cluster.cause("next \(fault)")
                try await cassandra.execute(statement)
                let seen = try await cluster.seen()
                #expect(Set(seen.map(\.node)).count == 2 && Set(seen.map(\.timestamp)).count == 1)
            }
        }
        try await cluster.cause("next 0x1002")
        try await cassandra.execute(put(1))
        #expect(try await cluster.seen().count == 2)

        // The first try may have happened, whatever the last one says.
        try await cluster.cause("next drop 0x1002 0x1002")
        await expectError(.unavailable, mayHaveHappened: true) { try await cassandra.execute(put(1).idempotent()) }
        #expect(try await cluster.seen().count == 3)

        cassandra.budget.withLock { $0 = RetryBudget(configuration: .init(share: 0, floorPerSecond: 0)) }
        try await cluster.cause("next 0x1001")
        await expectError(.overloaded) { try await cassandra.execute(get(1)) }
    }

    @Test func `nodes that go down are passed over, and used again when they are back`() async throws {
        let cluster = try await TestCluster()
        let cassandra = try await cluster.client()
        try await cassandra.execute(put(1))
        try await cluster.cause("down 0")
        try await cassandra.awaitNodes(2)
        for key in 0..<10 { try await cassandra.execute(put(key)) }

        try await cluster.cause("down 1")
        try await cassandra.awaitNodes(1)
        let error = await expectError(.unavailable) { try await cassandra.execute(put(1)) }
        #expect(error?.replicas == .init(consistency: .localQuorum, had: 1, needed: 2))
        try await cassandra.execute(put(1), options: CQLOptions(consistency: .one))

        try await cluster.cause("down 2")
        try await cassandra.awaitNodes(0)
        await expectError(.unreachable) { try await cassandra.execute(put(1)) }
        await expectError(.unreachable) { try await patient(cluster.url()).execute(put(1)) }

        // Without the seed, and they have forgotten what was prepared.
        try await cluster.cause("up 1 2")
        try await cassandra.awaitNodes(2)
        try await cluster.seen()
        for key in 0..<10 { try await cassandra.execute(put(key)) }
        #expect(try await Set(cluster.seen().map(\.node)) == [1, 2])
    }

    @Test func `a silent node is given up`() async throws {
        let cluster = try await TestCluster()
        let cassandra = try await cluster.client { $0.maxSilence = .seconds(3) }
        try await cassandra.execute(put(1))
        try await cluster.cause("silent 0")
        for _ in 0..<6 { #expect(try await cassandra.execute(get(1)).rows.count == 1) }
        #expect(cassandra.topology.nodes.first { $0.endpoint.port == cluster.ports[0] }?.probe() == false)
    }

    @Test(arguments: [[], ["--old"]])
    func `a busy node that queues heartbeats behind queries keeps its connection`(arguments: [String]) async throws {
        let cluster = try await TestCluster(arguments: arguments)
        let cassandra = try await cluster.client(at: 0) { $0.maxSilence = .seconds(6) }
        try await cassandra.execute(put(1))
        try await cluster.cause("busy 0")
        async let write = cassandra.execute(put(2))
        // The second probe begins only after the first has succeeded, when the node would otherwise have been dropped.
        try await eventually { try await cluster.connectionsToBusyNodes() >= 2 }
        try await cluster.cause("heal")
        _ = try await write
    }

    @Test func `a slow node is overtaken by a speculative try, but only for what is idempotent`() async throws {
        let cluster = try await TestCluster()
        let cassandra = try await cluster.client { $0.speculation = .init(delay: .fixed(.milliseconds(20)), budget: 1) }
        try await cluster.cause("next slow")
        try await cassandra.execute(put(1, "old").idempotent())
        let seen = try await cluster.seen()
        #expect(Set(seen.map(\.node)).count == 2 && Set(seen.map(\.timestamp)).count == 1)
        try await cassandra.execute(put(1, "new"))

        try await cluster.cause("next slow")
        try await cluster.seen()
        let waiting = Task { try await cassandra.execute(put(2)) }
        try await cluster.awaitStatements(1)
        // It takes longer than the delay.
        try await cluster.cause("next slow")
        try await cassandra.execute(get(3))
        try await cluster.cause("heal")
        _ = try await waiting.value
        #expect(try await cluster.seen().count == 2)
        #expect(try await cassandra.execute(get(1)).rows.first?["v"] == .text("new"))
    }

    @Test func `a deadline and a cancellation end the wait, and no other caller gets the late reply`() async throws {
        let cluster = try await TestCluster()
        let cassandra = try await cluster.client(at: 0) { $0.maxStreams = 2 }
        try await cassandra.execute(put(1, "one"))
        try await cassandra.execute(get(1))
        try await cluster.cause("slow 0")
        try await cluster.seen()
        await expectError(.timeout) {
            try await Deadline.$current.withValue(Deadline(expires: .zero)) { try await cassandra.execute(put(2)) }
        }
        await expectError(.timeout, mayHaveHappened: true) {
            try await Deadline.$current.withValue(Deadline(after: .seconds(1), from: TimeSource.continuous.now())) {
                try await cassandra.execute(put(2, "two"))
            }
        }
        let cancelled = Task { try await cassandra.execute(get(1)) }
        try await cluster.awaitStatements(2)
        cancelled.cancel()
        await #expect(throws: CancellationError.self) { try await cancelled.value }
        await expectError(.overloaded, naming: "2 requests") { try await cassandra.execute(put(3)) }
        try await cluster.cause("heal")
        try await eventually { (try? await cassandra.execute(get(2)))?.rows.first?["v"] == .text("two") }
    }

    @Test func `calls and bytes that wait are bounded, and closing ends them`() async throws {
        let cluster = try await TestCluster()
        let few = try await cluster.client(at: 0) { $0.maxPendingCalls = 1 }
        let small = try await cluster.client(at: 0) { $0.maxPendingBytes = 10 }
        try await cluster.cause("slow 0")
        for cassandra in [few, small] {
            let waiting = Task { try await cassandra.execute(put(1)) }
            try await cluster.awaitStatements(1)
            await expectError(.overloaded) { try await cassandra.execute(put(2)) }
            let service = Task { try await cassandra.run() }
            service.cancel()
            await expectError(.closed, mayHaveHappened: true) { try await waiting.value }
        }
    }

    @Test func `under a partition the errors say what may have happened`() async throws {
        let cluster = try await TestCluster()
        let (all, few, many) = (
            try await cluster.client(), try await cluster.client(at: 0), try await cluster.client(at: 1)
        )
        try await cluster.cause("cut 0")
        for key in 0..<6 { try await all.execute(put(key)) }
        await expectError(.unavailable) { try await few.execute(put(7)) }
        await expectError(.unavailable) { try await few.execute(claim) }
        await expectError(.unavailable, mayHaveHappened: true) {
            try await many.execute(claim, options: CQLOptions(consistency: .all))
        }
        try await cluster.cause("unnoticed")
        await expectError(.timeout, mayHaveHappened: true, naming: "1 of 2") { try await few.execute(put(8)) }
        await expectError(.timeout) { try await few.execute(get(8)) }
        try await cluster.cause("heal")
        for (key, count) in [(7, 0), (8, 1), (9, 1)] { #expect(try await all.execute(get(key)).rows.count == count) }
    }

    @Test func `writes are stamped with the time of the nodes when our clock, or that of one node, is an hour off`()
        async throws
    {
        let cluster = try await TestCluster()
        func nodesTime() async throws -> Int64 {
            let rows = try await cluster.client(at: 2).execute("SELECT toUnixTimestamp(now()) AS t FROM system.local")
                .rows
            return try rows[0].value("t", as: Int64.self) * 1_000
        }
        for faults in ["clock 3600 0 1 2", "clock -3600 0 1 2", "clock 3600 0"] {
            try await cluster.cause("clock 0 0 1 2", faults)
            try await cluster.client().execute(put(1))
            let timestamp = try #require(await cluster.seen().first).timestamp
            #expect(try await abs(nodesTime() - timestamp) < 600_000_000, "\(faults)")
        }
    }
}
