import ApusCache
import ApusCoordination
import ApusPrimitives
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system, .heavy)) struct FailoverTests {
    @Test(arguments: [RedisDeployment.Kind.sentinel, .cluster].prefix(Search.count(1, of: 2)))
    func `caches, locks and limits go on through a failover, and then pass every check`(kind: RedisDeployment.Kind)
        async throws
    {
        let redis = try await RedisDeployment(kind, suspicion: 2_000)
        try await redis.waitUntilRedundant()
        try await Stage.at(redis.url) { stage in
            let shortTimeout: (inout CacheSettings) -> Void = { $0.storeTimeout = .milliseconds(250) }
            let caches = [try await stage.cache(shortTimeout), try await stage.cache(shortTimeout)]
            let (store, lock) = (try stage.store(), try stage.locks("a", ttlSeconds: 20).mutex(stage.name))
            let primary = try await redis.primary(of: "apus:lock:\(stage.name)")
            let limiter = SharedRateLimiter(
                stage.name, permits: 10, per: .seconds(86_400), instances: 2, store: store, logger: quiet)
            let revoked = RevokedTokens(stage.name, store: try stage.store(replicas: kind == .sentinel ? 2 : 1))
            for id in 0..<10 {
                try await eventually { (try? await revoked.revoke("\(id)", for: .seconds(600))) != nil }
            }
            let before = try await lock.withLock { $0.token.number }

            let isOver = Locked(false)
            async let churn: Void = stage.churn(caches) { _ in isOver.withLock { $0 } }
            defer { isOver.withLock { $0 = true } }
            try await eventually { stage.origin.loads > 20 }
            try await primary.kill()
            #expect((5...15).contains(await limiter.admitted(of: 50)))
            #expect(try await lock.withLock { $0.token.number } > before)
            for id in 0..<10 { #expect(try await revoked.contains("\(id)")) }
            try await eventually { caches.allSatisfy { $0.statistics.isWatching } }
            isOver.withLock { $0 = true }
            try await churn
            try await eventually { caches.allSatisfy { $0.statistics.pendingInvalidations == 0 } }
        }
        for check in StoreCheck.all { try await Stage.at(redis.url, check.run) }
        withExtendedLifetime(redis) {}
    }
}
