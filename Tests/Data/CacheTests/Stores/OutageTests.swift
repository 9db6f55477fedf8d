import ApusCache
import ApusCoordination
import ApusPrimitives
import ApusRedis
import ApusResilience
import TestSupport
import TestTiers
import Testing

/// Injects faults into one real Redis.
@Suite(.tags(.system)) struct OutageTests {
    private func outage(_ settings: [String] = [], _ body: (RedisServer, Stage) async throws -> Void) async throws {
        let server = try await RedisServer(settings)
        try await Stage.at(server.url) { try await body(server, $0) }
        withExtendedLifetime(server) {}
    }

    private func impatient(_ settings: inout CacheSettings) {
        (settings.storeTimeout, settings.ttlWithoutStore) = (.milliseconds(250), .milliseconds(100))
    }

    @Test func `entries restored from a snapshot are ignored`() async throws {
        try await outage { server, stage in
            let cache = try await stage.cache()
            try await cache.warm()
            let (store, claim) = (
                try stage.store(), CacheClaim(cache: stage.name, key: "loading", token: "t", ttl: .seconds(600))
            )
            #expect(try await store.lookUp(claim, unlessFreshFor: nil).claim == .granted)
            try await server.cli("SAVE")
            stage.origin.write()
            try await stage.store().invalidate(["k"], in: stage.name)
            try await server.kill()
            try await server.start()
            #expect(try await server.cli("EXISTS", "apus:claim:{apus:cache:\(stage.name):loading}") == "1")
            #expect(try await !store.update(claim, .extend))
            #expect(try await server.cli("GET", "apus:cache:\(stage.name):k") == "1")
            #expect(try await stage.cache().value(for: "k") == 2)
        }
    }

    @Test func `a value whose note was evicted is loaded again`() async throws {
        try await outage { server, stage in
            _ = try await stage.cache().read("k")
            #expect(try await server.cli("DEL", "apus:note:{apus:cache:\(stage.name):k}") == "1")
            #expect(try await stage.cache().read("k").source == .origin)
        }
    }

    /// The key stands for what another instance has stored on the new primary meanwhile.
    @Test func `an invalidation that was confirmed just before an outage of the store is sent again`() async throws {
        try await outage { server, stage in
            try await stage.cache().invalidate("k")
            try await server.cli("SET", "apus:cache:\(stage.name):k", "0")
            try await server.cli("CLIENT", "KILL", "TYPE", "pubsub")
            try await eventually { try await server.cli("DBSIZE") == "0" }
        }
    }

    @Test(arguments: [10_000, 2])
    func `while Redis is unreachable, reads go on, nothing piles up, and no invalidation is lost`(maxPending: Int)
        async throws
    {
        try await outage { server, stage in
            let writer = try await stage.cache {
                impatient(&$0)
                ($0.maxPendingInvalidations, $0.concurrentLoads) = (
                    maxPending, .init(maxConcurrent: 4, maxWait: .seconds(60))
                )
            }
            let (reader, keys) = (try await stage.cache(impatient), (0..<20).map(String.init))
            let probe = try await stage.cache { $0.maxWeight = 0 }
            for key in keys {
                stage.origin.write(key)
                try await eventually { try await probe.read(key).source == .store }
                try await reader.warm(key)
            }
            server.setPaused(true)
            let end = ContinuousClock.now + .seconds(Search.count(0, of: 60))
            try await eventually(within: .seconds(120)) {
                try await withThrowingDiscardingTaskGroup { group in
                    for key in 0..<200 { group.addTask { _ = try await writer.value(for: "miss \(key)") } }
                }
                return ContinuousClock.now >= end
            }
            #expect(stage.origin.peak <= 4 && writer.statistics.flights == 0)
            for key in keys {
                stage.origin.write(key)
                await expectError(.unavailable) { try await writer.invalidate(key) }
                #expect(try await writer.value(for: key) == 2)
            }
            #expect((1...maxPending + 1).contains(writer.statistics.pendingInvalidations))
            if maxPending > 2 { try await eventually { try await reader.value(for: "0") == 2 } }

            server.setPaused(false)
            try await eventually { writer.statistics.pendingInvalidations == 0 }
            let newcomer = try await stage.cache()
            for key in keys {
                #expect(try await newcomer.value(for: key) == 2)
                try await eventually { try await reader.value(for: key) == 2 }
            }
        }
    }

    @Test func `without Redis a limit is local, and locks and revocations say so`() async throws {
        try await outage { server, stage in
            let store = try stage.store(timeout: .milliseconds(100))
            let limiter = SharedRateLimiter(
                "l", permits: 12, per: .seconds(86_400), instances: 3, store: store, logger: quiet)
            let lock = BestEffortLockClient(store: try stage.store(timeout: .seconds(1)), holder: "a", logger: quiet)
                .mutex("m")
            let before = try await lock.withLock { $0.token.number }
            try await server.kill()
            #expect(await limiter.admitted(of: 50) == 4 && limiter.localDecisions == 50)
            await expectError(.unavailable) { try await RevokedTokens(store: store).contains("t") }
            try await server.start()
            #expect(try await lock.withLock { $0.token.number } > before)
            try await eventually { await limiter.admitted(of: 1) == 1 }
        }
    }

    @Test func `a Redis full of other keys loses none of them, and still carries invalidations`() async throws {
        try await outage { server, stage in
            try await server.cli("DEBUG", "POPULATE", "20000", "theirs")
            try await server.cli("RPUSH", "apus:cache:\(stage.name):list", "theirs")
            let (writer, reader) = (try await stage.cache(), try await stage.cache())
            #expect(try await reader.read("list").source == .origin)
            try await server.cli("CONFIG", "SET", "maxmemory", "1")
            for value in 2...3 {
                try await reader.warm()
                stage.origin.write()
                if value == 2 { try await writer.invalidate("k") } else { try await writer.invalidateAll() }
                try await eventually { try await reader.value(for: "k") == value }
            }
            await expectError(.full) { try await RevokedTokens(store: stage.store()).revoke("t", for: .seconds(1)) }
            let rejection = await #expect(throws: CoordinationError.self) {
                try await stage.locks("a").mutex("m").withLock(waitingAtMost: .zero) { _ in }
            }
            #expect(rejection?.code == .overloaded)
            #expect(try await stage.limiter(permits: 3).admitted(of: 9) == 3)
            #expect(try await server.cli("DBSIZE") == "20000")
        }
    }

    @Test func `a read-only or busy Redis costs reads a timeout, and invalidations wait for it`() async throws {
        try await outage(["busy-reply-threshold 10"]) { server, stage in
            let (cache, nowhere) = (try await stage.cache(impatient), try await freePorts(1)[0])
            for isBusy in [false, true] {
                try await cache.warm()
                let script = Task { if isBusy { try await server.cli("EVAL", "while true do end", "0") } }
                try await eventually {
                    try await isBusy
                        ? server.cli("PING").hasPrefix("BUSY")
                        : server.cli("REPLICAOF", "127.0.0.1", "\(nowhere)") != ""
                }
                let written = stage.origin.write()
                await expectError(.unavailable) { try await cache.invalidate("k") }
                #expect(try await [cache.value(for: "k"), cache.value(for: "none")] == [written, nil])
                _ = try await isBusy ? server.cli("SCRIPT", "KILL") : server.cli("REPLICAOF", "NO", "ONE")
                try await script.value
                try await eventually { cache.statistics.pendingInvalidations == 0 }
                #expect(try await stage.cache().value(for: "k") == written)
            }
        }
    }

    /// The keys are as a clock that was a day ahead has left them.
    @Test
    func `a clock of Redis that jumps back lowers no token, blocks no limit and prolongs no value in the process`()
        async throws
    {
        try await outage { server, stage in
            let future = (try #require(Int64(await server.cli("TIME").prefix(10))) + 86_400) * 1_000_000
            try await server.cli("SET", "apus:token:{apus:lock:m}", "\(future)")
            #expect(try await stage.locks("a").mutex("m").withLock { $0.token.number } == future + 1)

            try await server.cli("HSET", "apus:limit:l:", "permits", "0", "at", "\(future)")
            let limiter = SharedRateLimiter("l", permits: 100, store: try stage.store(), storeTimeout: .seconds(30))
            try await eventually { await limiter.admitted(of: 1) == 1 }

            try await server.cli("SET", "apus:cache:\(stage.name):k", "7", "EX", "86400")
            let cache = try await stage.cache { $0.ttl = .milliseconds(20) }
            try await eventually { try await cache.value(for: "k") == 7 && cache.statistics.storeHits > 1 }
        }
    }

    @Test func `a server that forbids tracking and INFO still carries invalidations`() async throws {
        try await outage(["user default on nopass ~* &* +@all -@dangerous -client -script"]) { _, stage in
            for check in StoreCheck.caches[1...2] { try await Stage.at(stage.url, check.run) }
        }
    }
}
