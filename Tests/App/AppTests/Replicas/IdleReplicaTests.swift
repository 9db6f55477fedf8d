import ApusCoordination
import ApusKV
import ApusObservability
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

@Suite(.tags(.system)) struct IdleReplicaTests {
    @Test func `no component of an idle process has queries of its own, and all survive a restart`() async throws {
        let server = try await PostgresServer(["fsync = off", "shared_preload_libraries = 'pg_stat_statements'"])
        try await server.sql("CREATE EXTENSION pg_stat_statements")
        let replica = try await Replica.start(Hotel.self, server.url())
        func calls(matching pattern: String) async throws -> Int {
            let condition: SQLQuery = "query ~ \(pattern) AND query !~ 'pg_stat_statements'"
            return try await replica["rooms"].database.query(
                "SELECT COALESCE(SUM(calls), 0)::bigint FROM public.pg_stat_statements WHERE \(condition)"
            )[0].decode(at: 0)
        }

        // Time is counted in polls. The longest interval of a coordinator is ten of them.
        let (shared, own) = ("^SELECT n FROM .*IS TRUE", " apus_(sagas|outbox|migrations|jobs)")
        let (start, probes) = (ContinuousClock.now, try await calls(matching: "UPDATE hotel_mark"))
        try await eventually(within: .seconds(180)) {
            let (polls, before) = (try await calls(matching: shared), try await calls(matching: own))
            try await eventually {
                for context in replica.app.contexts { _ = await context.health.report(.readiness) }
                return try await calls(matching: shared) >= polls + Search.count(4, of: 12)
            }
            return try await calls(matching: own) == before && before > 0
        }
        let newProbes = try await calls(matching: "UPDATE hotel_mark") - probes
        #expect(newProbes <= start.duration(to: .now).components.seconds + 1)
        let entries = try await replica["rooms"].store.list(prefix: ServiceInstance.keyPrefix).kvs
        #expect(Set(entries.map(\.lease)).count == 1)

        try await server.stop()
        try await eventually { await !replica["reception"].health.report(.readiness).isUp }
        try await server.start()
        try await eventually { await replica["reception"].health.report(.readiness).isUp }
        try await replica["reception"].enqueueStay("ada")
        try await replica["rooms"].database.transaction { try $0.publish(Hotel.left, "ada") }
        for name in ["rooms", "laundry"] { try await eventually { try await replica[name].journal().contains("ada") } }
        try await replica.stop()
    }
}
