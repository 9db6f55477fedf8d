import ApusPrimitives
import ArgumentParser
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

@Suite(.tags(.system)) struct ReplicatedCacheTests {
    private func roles(of replica: Replica) throws -> Guild.Roles {
        try #require(try replica["roster"].dependency(Guild.Roster.own).withLock { $0 })
    }

    private func expectRemovalEverywhere(_ url: String, with variables: [String: String] = [:]) async throws {
        let first = try await Replica.start(Guild.self, url, with: variables)
        let second = try await Replica.start(Guild.self, url, with: variables)
        let (own, other) = (try roles(of: first), try roles(of: second))
        for role in ["admin", nil] {
            try await first["roster"].database.transaction { try $0.setRole(role, of: "ada", invalidating: own) }
            #expect(try await own.value(for: "ada") == role)
            try await eventually { try await other.value(for: "ada") == role }
        }
        for replica in [first, second] { try await replica.stop() }
    }

    @Test func `a removed member is rejected by both replicas`() async throws {
        try await expectRemovalEverywhere(PostgresServer.shared.newDatabase())
    }

    @Test func `a removed member is rejected by both replicas behind PgBouncer, with and without Redis`() async throws {
        let server = try await PostgresServer.shared
        let pooler = try await PgBouncer(before: server)
        defer { pooler.stop() }
        let url = pooler.url(for: try await server.newDatabase())
        try await expectRemovalEverywhere(url)
        let redis = try await RedisServer()
        try await expectRemovalEverywhere(url, with: ["REDIS_URL": redis.url])
        try await redis.kill()
        try await expectRemovalEverywhere(url, with: ["REDIS_URL": redis.url])
    }

    @Test func `a cache makes no query while nobody reads it`() async throws {
        let server = try await PostgresServer(["fsync = off", "shared_preload_libraries = 'pg_stat_statements'"])
        try await server.sql("CREATE EXTENSION pg_stat_statements")
        let replica = try await Replica.start(Guild.self, server.url())
        func calls(matching pattern: String) async throws -> Int {
            let condition: SQLQuery = "query ~ \(pattern) AND query !~ 'pg_stat_statements'"
            let query: SQLQuery = "SELECT COALESCE(SUM(calls), 0)::bigint FROM public.pg_stat_statements"
            return try await replica["roster"].database.query("\(query) WHERE \(condition)")[0].decode(at: 0)
        }
        _ = try await roles(of: replica).value(for: "ada")
        // Time is counted in the polls of the process. The purge at the start may fall into the first attempt.
        try await eventually {
            let (polls, before) = (try await calls(matching: "IS TRUE"), try await calls(matching: "apus_cache_log"))
            try await eventually { try await calls(matching: "IS TRUE") >= polls + 3 }
            return try await calls(matching: "apus_cache_log") == before && before > 0
        }
        try await replica.stop()
    }

    @Test(.tags(.prove)) func `a key that has changed in another partition is loaded again after its return`()
        async throws
    {
        let replica = try await Replica.start(PartitionedGuild.self, PostgresServer.shared.newDatabase())
        let roster = replica.app.runtime.context().peer(PartitionedGuild.Roster.self)
        let names = (0..<16).map { "member \($0)" }
        func reshard(to count: Int) async throws {
            let options = try ReshardOptions.parse(["--to", "\(count)"])
            try await PartitionedGuild.layout.reshard(replica.app.runtime.settings.data, options) { _ in }
        }
        func expectAll(_ role: String) async throws {
            for name in names {
                #expect(try await roster.call(Guild.Roster.get, Guild.Member(name: name)).role == role)
            }
        }
        for name in names { _ = try await roster.call(Guild.Roster.set, Guild.Member(name: name, role: "admin")) }
        try await expectAll("admin")
        try await reshard(to: 2)
        for name in names { _ = try await roster.call(Guild.Roster.set, Guild.Member(name: name, role: "guest")) }
        try await reshard(to: 1)
        try await expectAll("guest")
        try await replica.stop()
    }
}
