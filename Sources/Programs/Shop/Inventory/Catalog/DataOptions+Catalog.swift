import ApusApp
import ApusText
import Foundation

extension DataOptions {
    enum MissingShop {
        case fail
        case create
        /// Uses a new shop in a temporary directory, for a dry run.
        case simulate
    }

    /// Calls `body` with an editor for the shop's data, whether the shop runs or not.
    func withCatalog<Value>(ifMissing missing: MissingShop = .fail, _ body: (CatalogEditor) async throws -> Value)
        async throws -> Value
    {
        var settings: DataSettings = try settings()
        let scratch: URL = FileManager.default.temporaryDirectory.appending(path: "shop-\(UUID())")
        defer { try? FileManager.default.removeItem(at: scratch) }
        if try await !Self.hasCatalog(settings) {
            switch missing {
            case .fail: throw AppError("there is no catalog in \(settings.location); check --data and --database")
            case .create:
                try await Self.create(settings)
                StandardStream.error.print("Created a new shop in \(settings.location).")
            case .simulate:
                StandardStream.error.print("There is no catalog in \(settings.location); comparing with a new shop.")
                settings = DataSettings(directory: scratch)
                try await Self.create(settings)
            }
        }
        let stored: StoredDatabase = try await Self.openInventory(settings)
        defer { stored.close() }
        // The command may run before a start has migrated the data.
        try await stored.database.migrate(
            [ProductTable.migration, InventoryStore.loanMigration] + BackgroundTables.migrations)
        return try await body(
            CatalogEditor(
                database: stored.database, hasSharedSupply: try await stored.hasSharedSupply()))
    }

    private static func openInventory(_ settings: DataSettings) async throws -> StoredDatabase {
        try await StoredDatabase(ShopPart.inventory.schema, of: .shop, at: settings.location).followingMoves()
    }

    private static func hasCatalog(_ settings: DataSettings) async throws -> Bool {
        let file: URL = settings.directory.appending(path: ShopPart.inventory.schema.fileName())
        guard settings.database != nil || FileManager.default.fileExists(atPath: file.path) else { return false }
        let stored: StoredDatabase = try await openInventory(settings)
        defer { stored.close() }
        return try await stored.database.read { try stored.tables($0).contains("products") }
    }

    /// Fails if the database was lost. On a server, the key files are left to the host that runs the shop.
    private static func create(_ settings: DataSettings) async throws {
        let names: [String] = settings.database == nil ? DataLayout.shop.schemas.map(\.name) : [Inventory.name]
        try await AppData(.shop, settings: settings, opening: names, logger: Logger(label: "shop")).close()
    }
}
