import ApusCache
import ApusPrimitives
import ApusResilience
import TestSupport
import Testing

extension SharedRateLimiter {
    /// Returns how many of these concurrent calls are admitted.
    func admitted(of count: Int, for key: String = "") async -> Int {
        await withTaskGroup(of: Int.self) { group in
            for _ in 0..<count { group.addTask { (try? await self.run(for: key) { 1 }) ?? 0 } }
            return await group.reduce(0, +)
        }
    }
}

extension StoreCheck {
    static let limits = [
        StoreCheck("instances together admit exactly the limit of each key") { stage in
            let (first, second) = (try stage.limiter(permits: 24), try stage.limiter(permits: 24))
            for key in ["ada", "{bert}"] {
                async let counts = [first.admitted(of: 30, for: key), second.admitted(of: 30, for: key)]
                async let more = second.admitted(of: 30, for: key)
                #expect(await counts.reduce(0, +) + more == 24)
            }
            let rejection = await #expect(throws: ResilienceError.self) { try await first.acquire(for: "ada") }
            #expect(rejection?.code == .rateLimited && (3_000...3_600).contains(rejection?.retryAfter?.seconds ?? 0))
            #expect(
                await #expect(throws: ResilienceError.self) { try await first.acquire(25, for: "new") }?.retryAfter
                    == nil)
            #expect(first.localDecisions + second.localDecisions == 0)
        },
        StoreCheck("permits are promised in advance up to the longest wait, and come back with time") { stage in
            let limiter = try stage.limiter(permits: 24, maxWait: .seconds(7_200))
            var hours: [Double?] = []
            for permits in [24, 1, 2, 1] {
                hours.append((try? await limiter.acquire(permits)).map { ($0.seconds / 3_600).rounded() })
            }
            #expect(hours == [0, 1, nil, 2])
            let quick = SharedRateLimiter(stage.name, permits: 1, per: .milliseconds(5), store: try stage.store())
            for _ in 0..<3 { try await eventually { await quick.admitted(of: 1, for: "quick") == 1 } }
        },
    ]

    static let revocations = [
        StoreCheck("a revoked token is known everywhere for its lifetime") { stage in
            let (here, there) = (
                RevokedTokens(stage.name, store: try stage.store()), RevokedTokens(stage.name, store: try stage.store())
            )
            try await here.revoke("long", for: .seconds(600))
            try await here.revoke("short", for: .milliseconds(5))
            try await eventually { try await !there.contains("short") }
            #expect(try await [there.contains("long"), there.contains("other")] == [true, false])
        }
    ]
}
