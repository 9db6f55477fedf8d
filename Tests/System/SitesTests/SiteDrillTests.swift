import ApusCRDT
import ApusConsistency
import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusRPC
import ApusSQL
import ApusSiteHealth
import ApusSites
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system, .alone)) struct SiteDrillTests {
    @Test func `a failed site stays down in all its processes and across a restart, and returns with its changes`()
        async throws
    {
        try await SiteWorld.with(2, 1, 1) { world in
            world.start("a", "b", "c")
            world.start("a", endpoint: 1)
            let beside = world.observer(at: "a")
            for site in ["a", "b", "c"] { try await world.wait(until: world[site], sees: .up, .up, .up) }
            let failed = try await world.command("fail", "a", "--force")
            #expect(failed.status == 0 && failed.output.contains("Lost: nothing."), "\(failed.output)")
            #expect(world["b"].view["a"]?.condition == .down && world["a"].view["a"]?.condition == .down)
            try await eventually { beside.drill == .fail }
            let call = try await problem { try await beside.call(RPCMethod<Int, Int>("Test.Any"), 1, at: "b") }
            #expect(call?.status == 503 && !beside.view.hasMajority)
            #expect(call?.headers[ServiceResponse.failedServiceHeader] == "other-site")

            await world.stop("a")
            world.start("a")
            try await world.center("a").set("x", to: .string("from a"))
            try await world.center("b").set("y", to: .string("from b"))
            try await eventually { try await world.command("status").output.contains("not yet replicated: app/x") }
            #expect(world["a"].drill == .fail)
            let rejected = try await world.command("fail", "b")
            #expect(rejected.status == 1 && rejected.output.contains("--force"), "\(rejected.output)")

            let returned = try await world.command("return", "a", "--json")
            let report = try JSONDecoder().decode(DrillReport.self, from: Data(returned.output.utf8))
            #expect(report.delayed.map(\.names) == [["app/x"]] && report.lost.isEmpty && report.waitingFor.isEmpty)
            #expect(report.previousDrillMilliseconds != nil && report.copiedMilliseconds != nil)
            #expect(try await world.store("c").get("apus/config/app/x")?.value == "from a")
            #expect(try await world.store("a").get("apus/config/app/y")?.value == "from b")
            try await eventually { beside.drill == nil }
        }
    }

    @Test func `a drain waits for unreplicated changes, and the last site is not drained`() async throws {
        try await SiteWorld.with(1, 1) { world in
            let copies = [ReplicationProgress(store: "orders", uncopiedCount: 3, uncopied: ["o-1"])]
            world.reports.withLock { $0["a"] = SiteReport(copies: copies) }
            world.start("a", "b")
            for site in ["a", "b"] { try await world.wait(until: world[site], sees: .up, .up) }
            let stuck = try await world.command("drain", "a", "--timeout", "200ms", "--force")
            #expect(stuck.status == 1 && stuck.output.contains("orders: o-1 and 2 more"), "\(stuck.output)")
            world.reports.withLock { $0["a"] = nil }
            let done = try await world.command("drain", "a", "--force")
            #expect(done.status == 0 && world["b"].view["a"]?.condition == .draining, "\(done.output)")
            #expect(try await world.command("drain", "b").output.contains("no other site is up"))
            #expect(try await world.command("drain", "z").output.contains("the sites are a, b"))
        }
    }

    @Test func `the survivors name what a dead site had not copied, also after their own restart`() async throws {
        try await SiteWorld.with(1, 1, 1) { world in
            var settings = SiteWorld.settings
            settings.clockError = .seconds(3600)
            let copies = [ReplicationProgress(store: "orders", uncopiedCount: 1, uncopied: ["o-7"])]
            world.reports.withLock { $0["c"] = SiteReport(copies: copies) }
            world.start("a", "c")
            try await eventually {
                await SiteOperator(world.map).survey()["a"]?.status?.lastReports.first?.report.copies.first == copies[0]
            }
            await world.stop("c")
            try await eventually { try await world.store("a").get("apus/sites/reports/a/c") != nil }
            await world.stop("a")
            world.start("a")
            world.start("b", settings: settings)
            for site in ["a", "b"] { try await world.wait(until: world[site], sees: .up, .up, .down) }
            let status = try await world.command("status").output
            for words in [
                "c: down", "later changes are unknown", "not yet replicated: o-7", "a: up",
                "warning: the clock of b is 3",
            ] {
                #expect(status.contains(words), "\(status)")
            }
            #expect(try await world.command("fail", "c").output.contains("c cannot be reached"))
        }
    }

    @Test func `a store of CRDTs replicates over the links`() async throws {
        try await SiteWorld.with(1, 1) { world in
            var stores: [CRDTStore<ORSet<String>>] = []
            for site in ["a", "b"] {
                let database = try SQLiteDatabase.inMemory()
                try await database.migrate(CRDTStore<ORSet<String>>.migrations)
                let store = CRDTStore<ORSet<String>>(
                    "tags", database: database, peers: world.observer(at: site).peers(), logger: .silent)
                world.start(
                    site, exposing: [SiteMethod(CRDTStore<ORSet<String>>.changesMethod(of: "tags"), store.changes)])
                world.background { try await store.run() }
                stores.append(store)
            }
            try await stores[0].update("photo", .eventual) { set, change in set.insert("sea", at: change.replica) }
            try await eventually { try await stores[0].progress().uncopiedCount == 0 }
            #expect(try await stores[1].value(of: "photo", .eventual).value.elements == ["sea"])
        }
    }
}
