import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import shop

/// Tests that the order database of the first release gets the current formats of sagas and events.
@Suite(.tags(.system)) struct DataUpgradeTests {
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory() }

    private func hasCurrentFormats(_ name: String) async throws -> Bool {
        let location = try DataLocation(directory.file(name), from: "")
        let stored = try await StoredDatabase(ShopPart.order.schema, of: .shop, at: location)
        defer { stored.close() }
        return try await stored.database.read { connection in
            try [Outbox.batchMigration, SagaCoordinator.compactMigration].allSatisfy {
                try $0.isApplied(in: connection)
            }
        }
    }

    @Test func `a backup keeps the formats, and the first start upgrades them`() async throws {
        let (data, backup) = (directory.file("old"), directory.file("backup"))
        try await LiveShop.unpackFirstRelease(to: data)
        try await LiveShop.expect(0, "verified", "backup", "--data", data, "--to", backup)
        try await LiveShop.expect(0, "verified", "restore", "--from", backup, "--data", directory.file("restored"))
        for name in ["old", "restored"] {
            #expect(try await !hasCurrentFormats(name))
            try await ShopStart(data: URL(filePath: directory.file(name), directoryHint: .isDirectory)).migrate()
            #expect(try await hasCurrentFormats(name))
        }
    }
}
