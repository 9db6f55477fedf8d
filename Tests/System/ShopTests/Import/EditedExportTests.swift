import ApusApp
import ApusCSV
import Testing

@testable import ApusShopImport
@testable import shop

/// Imports an export after the catalog has changed.
struct EditedExportTests {
    private let exported = CatalogProduct(
        id: "bowl", name: "Bowl", description: "Deep\nand wide", price: Money(4_900), available: 3)
    private var export: String { CatalogProduct.csvHeader + "\n" + exported.csvLine }
    private var current: CatalogProduct {
        var product = CatalogProduct(id: "bowl", name: "Dish", description: "Flat", price: Money(9_900), available: 1)
        product.isWithdrawn = true
        return product
    }

    @Test(arguments: [
        ("Bowl", "Basin", ProductChange(id: "bowl", name: "Basin")),
        ("Deep", "Tall", ProductChange(id: "bowl", description: "Tall\nand wide")),
        ("49.00", "59", ProductChange(id: "bowl", price: 5_900)),
        ("active", "withdrawn", ProductChange(id: "bowl", isWithdrawn: true)),
        // A spreadsheet writes the same values in its own way.
        ("49.00", "49", ProductChange(id: "bowl")), ("\n", "\r\n", ProductChange(id: "bowl")),
    ])
    func `only an edited cell counts`(old: String, new: String, expected: ProductChange) throws {
        let file = try productFile(export.replacing(old, with: new), catalog: [current])
        #expect(file.changes.map(\.change) == [expected])
    }

    @Test func `a record of the values that belongs to another product is rejected`() throws {
        let other = CatalogProduct(id: "cup", name: "Cup", description: "", price: Money(100), available: 1)
        let moved = export.replacing("bowl", with: "cup")
        #expect(throws: ImportError.self) { try productFile(moved, catalog: [other]) }
        #expect(try productFile(moved, columns: ["exported="], catalog: [other]).changes[0].change.price == 4_900)
        // A copied row may describe a new product.
        #expect(try productFile(moved, catalog: [current]).changes[0].change.name == "Bowl")
    }

    @Test func `an export without a record of its values is rejected if it would change one`() throws {
        let header = "id,name,description,price,stock,status,exported_stock\n"
        let error = #expect(throws: ImportError.self) {
            try productFile(header + "bowl,Dish,Flat,49.00,3,withdrawn,3", catalog: [current])
        }
        #expect(error?.description.contains("--column exported=") == true)
        let restocked = try productFile(header + "bowl,Dish,Flat,99.00,8,withdrawn,3", catalog: [current])
        #expect(restocked.changes.map(\.change.stock) == [.set(8)])
    }

    @Test func `with sites, an import does not set the stock of an existing product unasked`() async throws {
        let database = try await StoreEngine.sqlite.database(
            InventoryStore.migrations + ShopPart.inventory.siteMigrations)
        let editor = CatalogEditor(database: database, hasSharedSupply: true)
        func run(_ settings: ImportSettings = ImportSettings()) async throws -> ProductImportReport {
            let file = try CSVFile(Array("id,name,price,stock\nmug,Mug,12,20".utf8))
            return try await editor.apply(file: editor.read(file, settings: settings), dryRun: false)
        }
        #expect(try await run().added == 1)
        #expect(try await run().unchanged == 1)

        // Another site has taken its half.
        try await editor.apply([ProductChange(id: "mug", stock: .set(10))])
        let error = await #expect(throws: ImportError.self) { try await run() }
        #expect(error?.description.contains("--column stock=") == true)
        #expect(try await run(ImportSettings(columns: ["stock="])).unchanged == 1)
        #expect(try await editor.product("mug")?.available == 10)
        #expect(try await run(ImportSettings(setsLocalShare: true)).changed == 1)
    }
}
