import ApusRPC
import ApusSiteHealth
import ApusSites
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system, .alone)) struct KeyRotationTests {
    private let act: RPCMethod<String, String> = RPCMethod("Test.Act")

    @Test func `no call fails while the key is rotated one site at a time, and then the old key is rejected`()
        async throws
    {
        try await SiteWorld.with(1, 1) { world in
            try SiteKey().write(to: world.folder.file("new.key"))
            let text: String = try String(contentsOfFile: world.file, encoding: .utf8)
            let methods: [SiteMethod] = [SiteMethod(act) { $0 }]
            var maps: [String: SiteMap] = ["a": world.map, "b": world.map]
            world.start("a", "b", exposing: methods)
            for keys in ["[sites.key, new.key]", "[new.key, sites.key]", "new.key"] {
                try text.replacing("sites.key", with: keys).write(toFile: world.file, atomically: true, encoding: .utf8)
                for site in ["a", "b"] {
                    maps[site] = try SiteMap(contentsOf: world.file)
                    await world.stop(site)
                    world.start(site, map: maps[site], exposing: methods)
                    try await eventually { world[site].view.sites.allSatisfy(\.isReachable) }
                    for (caller, callee) in [("a", "b"), ("b", "a")] {
                        // This network is not started and sends no probes, so the call makes the first connection.
                        let network = SiteNetwork(try #require(maps[caller]), local: caller, logger: .silent)
                        #expect(try await network.call(act, keys, at: callee) == keys)
                    }
                }
            }
            let outdated = SiteNetwork(world.map, local: nil, logger: .silent)
            let rejection: Problem? = try await problem { try await outdated.call(act, "", at: "a") }
            #expect(rejection?.detail?.contains("not in the local site file") == true)
        }
    }
}
