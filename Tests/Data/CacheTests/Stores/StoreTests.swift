import ApusCache
import ApusCoordination
import ApusPrimitives
import TestSupport
import Testing

struct StoreTests {
    @Test(arguments: Engine.all, StoreCheck.all)
    func `every engine passes every check`(engine: Engine, check: StoreCheck) async throws {
        try await Stage.on(engine, check.run)
    }

    @Test func `a holder keeps its lock beyond its time to live`() async throws {
        let time = ManualTime()
        let store = EmbeddedCacheStore(time: time.source)
        let locks = BestEffortLockClient(store: store, holder: "a", leaseTTLSeconds: 100, time: time.source)
        try await locks.mutex("m").withLock { held in
            for _ in 0..<10 {
                try await time.waitForSleepers(2)
                time.advance(by: .seconds(25))
            }
            #expect(held.isHeld && store.get("lock:m") != nil)
        }
    }

    @Test func `a full embedded store refuses new keys until old ones expire`() async throws {
        let time = ManualTime()
        let tokens = RevokedTokens(store: EmbeddedCacheStore(maxKeys: 2, time: time.source))
        for id in ["a", "b", "a"] { try await tokens.revoke(id, for: .seconds(10)) }
        await expectError(.full) { try await tokens.revoke("c", for: .seconds(10)) }
        #expect(try await tokens.contains("b"))
        time.advance(by: .seconds(10))
        try await tokens.revoke("c", for: .seconds(10))
    }
}
