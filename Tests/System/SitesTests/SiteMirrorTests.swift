import ApusConfig
import ApusConsistency
import ApusCoordination
import ApusEtcd
import ApusKV
import ApusPrimitives
import ApusSiteHealth
import ApusSites
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system, .alone)) struct SiteMirrorTests {
    @Test func `a change or a deletion at any site reaches the running centers of all`() async throws {
        try await SiteWorld.with(2, 1, 1) { world in
            let etcd = try await EtcdServer(.apus())
            let store = try EtcdStore(etcd.endpoints, logger: .silent)
            world.background { try await store.run() }
            world.replaceStore("a", by: store)
            world.start("a", "b", "c")
            world.start("a", endpoint: 1)
            let centers = ["a", "b", "c"].map(world.center)
            for center in centers { world.background { try await center.run() } }
            func all(_ value: SettingValue) async throws {
                try await eventually { centers.allSatisfy { $0.value(for: "x") == value } }
            }
            try await world.store("b").put("apus/config/other/x", "local")
            try await centers[0].set("x", to: .string("one"))
            try await all(.string("one"))
            try await world.store("b").put("apus/config/app/x", "by hand")
            try await all(.string("by hand"))
            try await centers[2].reset("x")
            try await all(.string("default"))
            for site in ["b", "a"] {
                let manager = ConfigManager(store: world.store(site), logger: .silent)
                try await manager.refresh()
                let access = manager.administrator("test")
                _ = try await access.publish("x: \(site)", to: ConfigPath(ConfigScope(application: "app"), "app.yml"))
                try await all(.string(site))
            }
            #expect(try await world.store("c").get("apus/config/other/x") == nil)
            await world.stop("a")
            await world.stop("a", endpoint: 1)
            withExtendedLifetime(etcd) {}
        }
    }

    @Test func `the later of two changes during a partition wins, despite a clock an hour behind and a restart`()
        async throws
    {
        try await SiteWorld.with(1, 1) { world in
            var ahead = SiteWorld.settings
            ahead.clockError = .seconds(3600)
            world.start("a", settings: ahead)
            world.start("b")
            try await eventually { try await world.store("b").get("apus/sites/clocks/b") != nil }
            await world.stop("b")
            try await world.center("a").set("x", to: .string("earlier"))
            try await world.center("a").set("y", to: .string("only"))
            try await world.wait(forUncopied: ["app/x", "app/y"], at: "a")
            await world.stop("a")
            world.start("b")
            try await world.center("b").set("x", to: .string("later"))
            try await world.wait(forUncopied: ["app/x"], at: "b")
            world.start("a", settings: ahead)
            try await world.wait(for: ["x": "later", "y": "only"], at: "a", "b")
            try await world.wait(forUncopied: [], at: "b")
        }
    }

    @Test func `a backup brings no old value back, and an empty site erases nothing`() async throws {
        try await SiteWorld.with(1, 1) { world in
            world.start("a", "b")
            try await world.center("a").set("y", to: .string("old"))
            try await world.wait(for: ["y": "old"], at: "b")
            // The backup has changes that no endpoint had seen yet.
            await world.stop("a")
            try await world.center("a").set("x", to: .string("old"))
            try await world.store("a").put("apus/config/app/z", "old")
            let backup = try await world.store("a").list(prefix: "apus/").kvs
            world.start("a")
            try await world.wait(for: ["x": "old", "y": "old", "z": "old"], at: "b")
            try await world.center("b").set("x", to: .string("new"))
            try await world.center("b").reset("y")
            try await world.center("b").set("z", to: .string("new"))
            for contents in [backup, []] {
                try await world.wait(for: ["x": "new", "z": "new"], at: "a", "b")
                await world.stop("a")
                world.replaceStore("a", by: nil)
                for kv in contents { try await world.store("a").put(kv.key, kv.value) }
                world.start("a")
            }
            try await world.wait(for: ["x": "new", "z": "new"], at: "a", "b")
        }
    }

    @Test(arguments: Search.seeds(1, of: 1...100))
    func `changes at random among restarts converge on the last of each key`(seed: UInt64) async throws {
        try await SiteWorld.with(1, 1, 1) { world in
            var (random, expected) = (SeededRandom(seed: seed), [String: String]())
            world.start("a", "b", "c")
            for number in 0..<30 {
                let (site, key) = (
                    ["a", "b", "c"].randomElement(using: &random)!, ["x", "y", "z"].randomElement(using: &random)!
                )
                let restarts = Int.random(in: 0..<4, using: &random) == 0
                if restarts { await world.stop(site) }
                try await world.center(site).set(key, to: .string("\(number)"))
                if restarts { world.start(site) }
                expected[key] = "\(number)"
                if Int.random(in: 0..<6, using: &random) == 0 { try await world.wait(for: expected, at: site) }
            }
            try await world.wait(for: expected, at: "a", "b", "c")
        }
    }

    @Test func `a site that was down catches up in bounded pages, one at a time, and then gets only differences`()
        async throws
    {
        try await SiteWorld.with(1, 1) { world in
            var (settings, map, expected) = (SiteWorld.settings, world.map, [String: String]())
            settings.pageBytes = 10_000
            for number in 0..<600 {
                expected["k\(number % 200)"] = "\(number)" + String(repeating: ".", count: 1000)
                try await world.store("a").put(
                    Bytes("apus/config/app/k\(number % 200)"), Bytes(expected["k\(number % 200)"]!))
            }
            world.start("a", settings: settings)
            let relay = try await LinkRelay(to: map.sites[0].links[0].port)
            map.sites[0].links[0].port = relay.port
            world.start("b", map: map)
            try await world.wait(for: expected, at: "b")
            func pages() -> [Int] { relay.state.withLock { $0.pages(above: 5_000) } }
            let before = pages()
            #expect(before.count >= 18 && before.allSatisfy { $0 < 13_000 } && before.reduce(0, +) < 250_000)
            try await world.store("a").put("apus/config/app/k7", "short")
            try await eventually { try await world.store("b").get("apus/config/app/k7")?.value == "short" }
            #expect(pages() == before)
        }
    }

    @Test func `a registry that has lost more instances than a feed remembers is read anew`() async throws {
        try await SiteWorld.with(1, 1) { world in
            let (prefix, copies) = (ServiceInstance.keyPrefix, SiteMirror.instancePrefix(of: "b"))
            func wait(forCount count: Int) async throws {
                let request = RangeRequest(.prefix(copies), countOnly: true)
                try await eventually { try await world.store("a").range(request).count == count }
            }
            for number in 0..<4100 { try await world.store("b").put(prefix + Bytes("job/\(number)"), "{}") }
            try await world.store("b").put(prefix + "cart/1", "{}")
            world.start("a", "b")
            try await wait(forCount: 4101)
            _ = try await world.store("b").delete(DeleteRangeRequest(.prefix(prefix + "job/")))
            try await wait(forCount: 1)
        }
    }

    @Test func `instances are copied under their site's prefix, and stay while it is unavailable`() async throws {
        try await SiteWorld.with(2, 1) { world in
            let instances = (0..<60).map {
                ServiceInstance(service: "cart", id: "\(100 + $0)", host: "10.0.0.1", port: 80)
            }
            for instance in instances {
                try await world.store("b").put(instance.key, Bytes(JSONEncoder().encode(instance)))
            }
            world.start("a", "b")
            world.start("a", endpoint: 1)
            try await eventually { try await SiteMirror.instances(of: "b", in: world.store("a")) == instances }
            #expect(try await world.store("a").list(prefix: ServiceInstance.keyPrefix).kvs.isEmpty)
            await world.stop("b")
            let services = try await world.command("services")
            #expect(services.output.contains("b: 60 instances") && services.output.contains("cart  159  10.0.0.1:80"))
            _ = try await world.store("b").delete(DeleteRangeRequest(.prefix(ServiceInstance.keyPrefix)))
            world.start("b")
            try await eventually { try await SiteMirror.instances(of: "b", in: world.store("a")).isEmpty }
        }
    }
}

extension SiteWorld {
    func center(_ site: String) -> ConfigCenter {
        let defaults: [String: SettingValue] = [
            "x": .string("default"), "y": .string("default"), "z": .string("default"),
        ]
        return ConfigCenter(store: store(site), namespace: "app", defaults: defaults, logger: .silent)
    }

    func wait(for settings: [String: String], at sites: String...) async throws {
        let prefix: Bytes = "apus/config/app/"
        for site in sites {
            var found: [String: String] = [:]
            do {
                try await eventually {
                    let all = try await store(site).list(prefix: prefix).kvs.map {
                        (String($0.key.text.dropFirst(prefix.count)), $0.value.text)
                    }
                    found = Dictionary(uniqueKeysWithValues: all.filter { !$0.0.hasPrefix(".") })
                    return found == settings
                }
            } catch is NeverHeld {
                try #require(found == settings, "at site \(site)")
            }
        }
    }

    fileprivate func wait(forUncopied keys: [String], at site: String) async throws {
        try await eventually {
            await SiteOperator(map).survey()[site]?.status?.report.copies.first { $0.store == "settings" }?.uncopied
                .sorted() == keys
        }
    }
}
