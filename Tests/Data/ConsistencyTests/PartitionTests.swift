import ApusCRDT
import ApusCache
import ApusConsistency
import ApusCoordination
import ApusEtcd
import ApusPrimitives
import ApusRedis
import ApusResilience
import Foundation
import Logging
import TestSupport
import TestTiers
import Testing

/// The table of docs/concepts/data.md: each test is one row, and asks for every level on the small side of a partition.
struct PartitionTests {
    private static let bound = Consistency.boundedStaleness(.seconds(10))

    /// For each level from linearizable to eventual: the value that a read gives, or why it does not.
    private func reads(_ store: some ConsistentStore, _ token: SessionToken) async throws -> [String] {
        try await row(token) { try await store.read("k", $0).value?.text ?? "nothing" }
    }

    private func writes(_ store: some ConsistentStore, _ token: SessionToken) async throws -> [String] {
        try await row(token) { try await store.write("other", "x", $0).level == $0.level ? "taken" : "degraded" }
    }

    private func row(_ token: SessionToken, _ call: (Consistency) async throws -> String) async throws -> [String] {
        var cells: [String] = []
        for level in [.linearizable, .serializable, .readYourWrites(token), Self.bound, .eventual] {
            do { cells.append(try await call(level)) } catch let error as ConsistencyError {
                cells.append(error.code.rawValue)
            }
        }
        return cells
    }

    private func expectDegraded(_ store: some ConsistentStore, _ level: Consistency, to value: Bytes) async throws {
        let answer = try await store.read("k", level, otherwise: .degrade)
        #expect(answer.value == value && answer.receipt.level == .eventual && answer.receipt.isDegraded)
        #expect(answer.receipt.token.covers(level.session))
        #expect(answer.receipt.staleness == .seconds(11))
    }

    private let allUnavailable = [String](repeating: "unavailable", count: 5)

    @Test(.tags(.prove))
    func `a minority of the control plane rejects everything, and a cache in front of it serves what it can vouch for`()
        async throws
    {
        let (cluster, redis, time) = (try await EtcdServer(.etcd(), count: 3), try await RedisServer(), ManualTime())
        let (client, redisClient) = (
            try EtcdClient([cluster.endpoints[0]]), try RedisClient(url: redis.url, logger: .silent)
        )
        let store = EtcdStore(client, logger: .silent)
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await redisClient.run() }
            defer { group.cancelAll() }
            let unhurried = ControlPlaneKeys(store, prefix: "keys/", timeout: .seconds(60))
            let hasty = ControlPlaneKeys(store, prefix: "keys/", timeout: .milliseconds(250))
            let cached = CachedKeys(
                hasty, cache: RedisStore(redisClient, prefix: ""), prefix: "", ttl: .seconds(3_600), time: time.source)
            let old = try await unhurried.write("k", "old", .linearizable).token
            try await eventually {
                guard (try? await cached.read("k", .linearizable)) != nil else { return false }
                return try await redis.cli("DBSIZE").hasPrefix("1")
            }
            let new = try await unhurried.write("k", "new", .linearizable).token
            #expect(try await reads(unhurried, new) == [String](repeating: "new", count: 5))

            for member in cluster.members[1...] { try await member.kill() }
            #expect(try await reads(hasty, old) == allUnavailable)
            #expect(try await writes(hasty, old) == allUnavailable)
            #expect(
                try await errorCode { try await hasty.read("k", .linearizable, otherwise: .degrade) } == .unavailable)
            #expect(try await reads(cached, old) == ["unavailable", "unavailable", "old", "old", "old"])
            time.advance(by: .seconds(11))
            #expect(
                try await reads(cached, new) == ["unavailable", "unavailable", "unavailable", "unavailable", "old"])
            #expect(try await writes(cached, new) == allUnavailable)
            try await expectDegraded(cached, Self.bound, to: "old")

            try cluster.members[1].start()
            try await redis.kill()
            try await eventually { (try? await cached.read("k", .eventual))?.value == "new" }
        }
    }

    @Test(.tags(.system)) func `a partitioned PostgreSQL replica serves what it can guarantee`() async throws {
        let (pair, time) = (try await PostgresPair(), ManualTime())
        defer { pair.close() }
        let keys = pair.keys(time: time.source)
        let old = try await keys.write("k", "old", .linearizable).token
        try await eventually { try await keys.read("k", .eventual).value == "old" }
        #expect(try await keys.read("k", Self.bound).receipt.staleness == .zero)

        // The replica loses the primary, and the client still has both.
        try await pair.replica.sql("ALTER SYSTEM SET primary_conninfo = ''; SELECT pg_reload_conf()")
        try await eventually { try await pair.replica.sql("SELECT COUNT(*) FROM pg_stat_wal_receiver") == "0" }
        let new = try await keys.write("k", "new", .linearizable).token
        #expect(try await reads(keys, new) == ["new", "old", "new", "old", "old"])
        #expect(try await pair.keys().read("k", Self.bound).value == "new")
        #expect(try await writes(keys, new) == [String](repeating: "taken", count: 5))

        // Now the client is on the replica's side.
        try await pair.primary.stop()
        #expect(try await reads(keys, old) == ["unavailable", "old", "old", "old", "old"])
        time.advance(by: .seconds(11))
        #expect(try await reads(keys, new) == ["unavailable", "old", "too stale", "too stale", "old"])
        #expect(try await writes(keys, new) == allUnavailable)
        try await expectDegraded(keys, .readYourWrites(new), to: "old")

        try await pair.primary.start()
        try await pair.replica.stop()
        #expect(try await reads(keys, new) == [String](repeating: "new", count: 5))
        let lost = SessionToken(new.positions.mapValues { $0 + 100 })
        #expect(try await errorCode { try await keys.read("k", .readYourWrites(lost)) } == .tooStale)
    }

    @Test func `a partitioned site with CRDTs takes reads and writes, although its clock is an hour behind`()
        async throws
    {
        let places = try await Sites<LWWRegister<Bytes>>(2)
        let old = try await places[0].write("k", "old", .eventual).token
        #expect(try await errorCode { try await places[1].read("k", Self.bound) } == .tooStale)
        try await places.settle()
        places.isolate(1)
        let new = try await places[0].write("k", "new", .eventual).token
        #expect(try await reads(places[1], old) == ["unsupported", "unsupported", "old", "old", "old"])
        #expect(try await writes(places[1], old) == ["unsupported", "unsupported", "taken", "taken", "taken"])
        places.time.advance(by: .seconds(11))
        #expect(try await reads(places[1], new) == ["unsupported", "unsupported", "too stale", "too stale", "old"])
        #expect(try await writes(places[1], new) == ["unsupported", "unsupported", "too stale", "too stale", "taken"])
        try await expectDegraded(places[1], Self.bound, to: "old")
        #expect(try await places[1].write("late", "kept", Self.bound, otherwise: .degrade).isDegraded)

        places.isolate()
        try await places.settle()
        #expect(try await reads(places[1], new) == ["unsupported", "unsupported", "new", "new", "new"])
        #expect(try await places[0].read("late", Self.bound).value == "kept")
        try await places[1].write("k", "newest", .readYourWrites(new))
        try await places.settle()
        #expect(try await places[0].read("k", .eventual).value == "newest")
    }

    @Test func `a cached copy of another process has no known age`() async throws {
        let (origin, cache) = (ControlPlaneKeys(EmbeddedStore(), prefix: ""), EmbeddedCacheStore())
        _ = try await CachedKeys(origin, cache: cache, prefix: "").read("k", .eventual)
        try await origin.write("k", "new", .eventual)
        let other = CachedKeys(origin, cache: cache, prefix: "")
        let answer = try await other.read("k", .eventual)
        #expect(answer.value == nil && answer.receipt.staleness == nil)
        #expect(try await other.read("k", Self.bound).value == "new")
    }
}
