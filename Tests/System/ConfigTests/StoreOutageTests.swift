import ApusConfig
import ApusCoordination
import ApusEtcd
import ApusKV
import ApusPrimitives
import Foundation
import TestSupport
import Testing

@Suite struct StoreOutageTests {
    let folder: TemporaryDirectory
    var options: ConfigCenter.Options { .init(snapshotFolder: folder.file("snapshots")) }

    init() throws { folder = try TemporaryDirectory() }

    @Test func `a server is killed and restored from an old copy, and no client reverts to old values`() async throws {
        let server = try await EtcdServer(.apus())
        let member = server.members[0]
        func restart(after change: () async throws -> Void) async throws {
            try await member.kill()
            try await change()
            try member.start()
            try await member.waitUntilReady()
        }
        let store = try EtcdStore(server.endpoints, settings: .patient)
        try await running([store]) {
            let bench = try await ConfigBench(store: store)
            let center = bench.center(.order, options)
            try await bench.admin.publish("limit: 2", to: .yaml)
            try await restart { try FileManager.default.copyItem(atPath: member.dataPath, toPath: folder.file("copy")) }
            try await running([center, bench.manager]) {
                try await center.waitUntilReady()
                try await bench.admin.publish("limit: 3", to: .yaml)
                try await eventually {
                    center.value(for: "limit") == 3 && bench.center(.order, options).value(for: "limit") == 3
                }
                try await restart {
                    try FileManager.default.removeItem(atPath: member.dataPath)
                    try FileManager.default.moveItem(atPath: folder.file("copy"), toPath: member.dataPath)
                }
                let newcomer = bench.center()
                try await running([newcomer]) { try await eventually { newcomer.value(for: "limit") == 3 } }
                try await eventually { bench.log.contains("lost data: using") }
                #expect(try center.int("limit") == 3 && bench.admin.file(.yaml)?.text == "limit: 3")
                try await ConfigBench(store: store).admin.publish("limit: 4", to: .yaml)
                try await eventually { try center.int("limit") == 4 && bench.admin.file(.yaml)?.text == "limit: 4" }
            }
        }
    }

    @Test(arguments: [0, 50])
    func `a snapshot wins over an older store, even one that has passed its revision`(laterWrites: Int) async throws {
        let (old, new) = try await (ConfigBench(), ConfigBench())
        for bench in [old, new] {
            try await bench.admin.publish("limit: 2", to: .yaml)
            try await bench.center().set("name", to: "old")
            try await bench.center().set("ratio", to: 0.1)
        }
        try await new.admin.delete(.yaml)
        try await new.center().set("name", to: "new")
        try await new.center().set("hosts", to: ["new"])
        try await new.center().reset("ratio")
        let first = new.center(.order, options)
        try await running([first]) { try await first.waitUntilReady() }
        for _ in 0..<laterWrites { try await old.store.put("other", "") }

        let center = old.center(.order, options)
        for _ in 0..<2 { try await center.refresh() }
        #expect(center.entries.map(\.value) == [["new"], 1, "new", 0.5])
        #expect(old.log.contains("lost data"))
        try await center.set("name", to: "old")
        try await old.center().set("ratio", to: 0.2)
        try await old.store.put("apus/config/order/hosts", "typed")
        try await center.refresh()
        #expect(center.entries.map(\.value) == [["typed"], 1, "old", 0.2])
    }

    @Test func `a service starts from its snapshot while the store is unavailable, and ignores a damaged one`()
        async throws
    {
        let bench = try await ConfigBench()
        try await bench.admin.publish("limit: 2", to: .yaml)
        let first = bench.center(.order, options)
        try await running([first]) { try await first.waitUntilReady() }
        var impatient = EtcdClientSettings()
        impatient.callTimeout = .milliseconds(100)
        let gone = try await EtcdStore(
            freePorts(1).map { "127.0.0.1:\($0)" }, settings: impatient, logger: bench.logger)
        let center = ConfigCenter(
            store: gone, scope: .order, defaults: ConfigBench.defaults, options: options, logger: bench.logger)
        try await running([gone, center]) { try await center.waitUntilReady() }
        #expect(center.value(for: "limit") == 2 && center.freshness == .lastKnown)

        try "{\"rel".write(toFile: folder.file("snapshots/order.json"), atomically: false, encoding: .utf8)
        #expect(bench.center(.order, options).value(for: "limit") == 1)
        #expect(bench.log.contains("unreadable settings snapshot"))
    }

    @Test func `a lost deletion is written back, but nothing that only a snapshot has`() async throws {
        let (bench, foreign) = try await (ConfigBench(), ConfigBench())
        try await foreign.admin.publish("name=foreign", to: .properties)
        let first = foreign.center(.order, options)
        try await running([first]) { try await first.waitUntilReady() }

        let key = ConfigLayout.key(of: .yaml)
        try await bench.admin.publish("limit: 2", to: .yaml)
        let old = try #require(try await bench.store.get(key)).value
        try await bench.admin.delete(.yaml)
        let center = bench.center(.order, options)
        try await running([center]) {
            try await eventually { center.freshness == .live }
            try await bench.store.put(key, old)
            try await center.refresh()
            try await eventually { try await bench.store.get(key)?.value != old }
        }
        #expect(try await ConfigBench(store: bench.store).admin.list().isEmpty)
    }
}
