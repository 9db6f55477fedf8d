import ApusCache
import ApusCoordination
import ApusPrimitives
import TestSupport
import TestTiers
import Testing

struct StoreTests {
    @Test(.tags(.engines), arguments: Engine.inTier, StoreCheck.all)
    func `every engine passes every check`(engine: Engine, check: StoreCheck) async throws {
        try await Stage.on(engine, check.run)
    }

    @Test(.tags(.system), arguments: [(RedisDeployment.Kind.alone, "/1?protocol=2&client_name=app"), (.cluster, "")])
    func `the documented ACL permits all that the store does`(kind: RedisDeployment.Kind, options: String) async throws
    {
        let deployment = try await RedisDeployment.shared(kind)
        let rules = try RedisServer.documentedUser("app").dropFirst("user ".count)
        for server in deployment.servers {
            try await ForeignProgram(["redis-cli", "-p", "\(server.port)"]).run(input: "ACL SETUSER \(rules)")
        }
        let url = deployment.url.replacing("redis://", with: "valkey://app:PASSWORD@") + options
        for check in StoreCheck.all { try await Stage.at(url, check.run) }
        // The store works around some denials, which only this log shows.
        for server in deployment.servers { #expect(try await server.cli("ACL", "LOG") == "") }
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

    @Test func `a full embedded store rejects new keys until old ones expire`() async throws {
        let time = ManualTime()
        let tokens = RevokedTokens(store: EmbeddedCacheStore(maxKeys: 2, time: time.source))
        for id in ["a", "b", "a"] { try await tokens.revoke(id, for: .seconds(10)) }
        await expectError(.full) { try await tokens.revoke("c", for: .seconds(10)) }
        #expect(try await tokens.contains("b"))
        time.advance(by: .seconds(10))
        try await tokens.revoke("c", for: .seconds(10))
    }
}
