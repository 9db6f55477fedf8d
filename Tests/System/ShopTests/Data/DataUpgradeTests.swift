import ApusSQL
import Foundation
import Logging
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import shop

/// Tests when order databases get the formats that earlier releases cannot read.
@Suite(.tags(.system)) struct DataUpgradeTests {
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory() }

    /// Opens the data as a start does, and returns for each shard whether it has the current formats.
    private func start(_ name: String, shards: Int? = nil, upgrading: Bool = false) async throws -> [Bool] {
        var settings = ShopStart(data: URL(filePath: directory.file(name), directoryHint: .isDirectory))
        settings.orderShards = shards
        settings.upgradesData = upgrading
        try DataDirectory(.shop, at: settings.data)
        try await settings.migrate()
        return try await formats(at: directory.file(name))
    }

    private func formats(at place: String) async throws -> [Bool] {
        let sites = try await DatabaseSet(.shop, startingAt: DataLocation(place, from: ""))
        defer { sites.close() }
        var found: [Bool] = []
        for site in sites.all where site.schema.name == "order" {
            found.append(try await site.hasBegun(site.schema.formatMigrations))
        }
        return found
    }

    @Test func `a new shop has the current formats on all shards, and keeps them`() async throws {
        #expect(try await start("new", shards: 2) == [true, true])
        #expect(try await start("new") == [true, true])
    }

    @Test func `a released shop keeps its formats until it is upgraded, also on new shards`() async throws {
        try await LiveShop.unpackFirstRelease(to: directory.file("old"))
        #expect(try await start("old") == [false])
        #expect(try await start("old", shards: 2) == [false, false])
        #expect(try await start("old", upgrading: true) == [true, true])
        #expect(try await start("old") == [true, true])
    }

    @Test func `a backup and a move keep the formats of their source`() async throws {
        let (data, url) = (directory.file("old"), try await PostgresServer.shared.newDatabase())
        try await LiveShop.unpackFirstRelease(to: data)
        for isUpgraded in [false, true] {
            _ = try await start("old", upgrading: isUpgraded)
            let (backup, restored) = (directory.file("backup-\(isUpgraded)"), directory.file("restored-\(isUpgraded)"))
            try await LiveShop.expect(0, "verified", "backup", "--data", data, "--to", backup)
            try await LiveShop.expect(0, "verified", "restore", "--from", backup, "--data", restored)
            #expect(try await formats(at: restored) == [isUpgraded])
            // The second move finds the tables that the first has left.
            try await LiveShop.expect(0, "verified", "move", "--from", data, "--to", url)
            #expect(try await formats(at: url) == [isUpgraded])
            if !isUpgraded { try await LiveShop.expect(0, "verified", "move", "--from", url, "--to", data) }
        }
        try await LiveShop.expect(64, "--upgrade-data", "audit", "--data", data, "--upgrade-data")
    }
}
