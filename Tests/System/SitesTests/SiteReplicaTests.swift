import ApusCRDT
import ApusConsistency
import ApusSQL
import ApusSites
import Logging
import TestSupport
import Testing

struct SiteReplicaTests {
    private typealias Tags = CRDTStore<ORSet<String>>

    private func tags(peers: [CRDTPeer]) async throws -> Tags {
        let database = try SQLiteDatabase.inMemory()
        try await database.migrate(Tags.migrations)
        return Tags("tags", database: database, peers: peers, logger: .silent)
    }

    @Test func `a replica is ready only when it has the data of a majority`() async throws {
        try await SiteWorld.with(1, 1) { world in
            let site = LocalSite("a", of: world.map, settings: SiteWorld.settings, logger: .silent)
            let local = try await tags(peers: site.network.peers())
            let remote = try await tags(peers: world.observer(at: "b").peers())
            try await remote.update("photo", .eventual) { set, change in set.insert("sea", at: change.replica) }
            let replica = SiteReplica(
                local, id: .init(application: "album", component: "tags"), at: site, logger: .silent)
            world.background { try await site.network.run() }
            world.background { try await replica.run() }
            #expect(!replica.hasCaughtUp && !replica.isReady)
            #expect(site.destination(of: "ann", home: "b") == nil)

            world.start("a")
            world.start("b", exposing: [SiteMethod(Tags.changesMethod(of: "tags"), remote.changes)])
            try await eventually { site.destination(of: "ann", home: "b") == "b" }
            world.background { try await local.run() }
            try await eventually { replica.isReady }
            try await replica.admit()
            #expect(try await local.value(of: "photo", .eventual).value.elements == ["sea"])
        }
    }
}
