import ApusRPC
import ApusSiteHealth
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusSites

@Suite(.tags(.system)) struct SiteFileMigrationTests {
    @Test func `a site file with legacyHandshake is read, and its endpoint accepts only TLS`() async throws {
        try await SiteWorld.with(1) { world in
            let text = "legacyHandshake: true\n" + (try String(contentsOfFile: world.file, encoding: .utf8))
            try text.write(toFile: world.file, atomically: false, encoding: .utf8)
            let map = try SiteMap(contentsOf: world.file)
            #expect(map.key == world.map.key)
            world.start("a", map: map)
            try await world.wait(until: world.observer(map: map), sees: .up)

            let plaintext = FrameClient(host: "127.0.0.1", port: map.sites[0].links[0].port)
            await #expect(throws: (any Error).self) { try await plaintext.waitUntilConnected() }
            await plaintext.close()
        }
    }
}
