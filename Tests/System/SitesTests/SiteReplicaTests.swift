import ApusCRDT
import ApusConsistency
import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusSQL
import ApusSiteHealth
import ApusSites
import Logging
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system, .alone)) struct SiteReplicaTests {
    private typealias Tags = CRDTStore<ORSet<String>>

    private func tags(peers: [CRDTPeer]) async throws -> Tags {
        let database = try SQLiteDatabase.inMemory()
        try await database.migrate(Tags.migrations)
        var settings: CRDTStoreSettings = CRDTStoreSettings()
        settings.interval = .milliseconds(20)
        return Tags("tags", database: database, peers: peers, settings: settings, logger: .silent)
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

    @Test func `idle sites neither fetch nor read their stores, and each kind of change wakes them`() async throws {
        try await SiteWorld.with(1, 1) { world in
            var settings: SiteSettings = SiteWorld.settings
            settings.timing.silence = .milliseconds(600)
            let (reads, fetches) = (Locked<Int>(0), Locked<Int>(0))
            var (sites, stores) = ([LocalSite](), [Tags]())
            for name in ["a", "b"] {
                // The store has a network of its own, as if it were in another process than the endpoint.
                let site = LocalSite(name, of: world.map, settings: settings, logger: .silent)
                let store: Tags = try await tags(peers: site.network.peers())
                let replica = SiteReplica(
                    store, id: .init(application: "album", component: "tags"), at: site, logger: .silent)
                let changes = SiteMethod(Tags.changesMethod(of: "tags")) { cursor in
                    fetches.withLock { $0 += 1 }
                    return try await store.changes(after: cursor)
                }
                world.replaceStore(name, by: CountingStore(base: world.store(name), reads: reads))
                world.start(name, settings: settings, exposing: [changes])
                world.background { try await site.network.run() }
                world.background { try await replica.replication().run() }
                sites.append(site)
                stores.append(store)
            }
            func waitUntilIdle() async throws {
                try await eventually {
                    let before: [Int] = [reads, fetches].map { count in count.withLock { $0 } }
                    // Polling would make about a hundred calls meanwhile.
                    let checks: Int = world.healthChecks.withLock { $0 }
                    try await eventually { world.healthChecks.withLock { $0 } >= checks + 12 }
                    return before == [reads, fetches].map { count in count.withLock { $0 } }
                }
            }
            let beforeResync: Duration = SiteActivity.resyncInterval / 2

            try await waitUntilIdle()
            try await eventually {
                let age: Duration = try #require(stores[1].staleness)
                return sites[1].activity.lag(ofCopyAged: age) == .zero
            }
            try await stores[0].update("photo", .eventual) { set, change in set.insert("sea", at: change.replica) }
            try await eventually(within: beforeResync) {
                try await stores[1].value(of: "photo", .eventual).value.elements == ["sea"]
            }

            let instance: Bytes = ServiceInstance.keyPrefix + "cart/1"
            let copy: Bytes = SiteMirror.instancePrefix(of: "a") + "cart/1"
            let setting: Bytes = "apus/config/app/x"
            for (written, replicated) in [(setting, setting), (instance, copy)] {
                try await waitUntilIdle()
                try await world.store("a").put(written, "{}")
                try await eventually(within: beforeResync) { try await world.store("b").get(replicated) != nil }
            }
        }
    }
}
