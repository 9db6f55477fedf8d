import ApusCSV
import ApusRuntime
import ApusShopImport

extension CatalogEditor {
    /// Reads a product file against the current catalog.
    ///
    /// - Throws: `CSVError` or `ImportError`.
    func read(_ csv: CSVFile, settings: ImportSettings) async throws -> ProductImport {
        var catalog: [CatalogProduct] = []
        try await forEachPage { catalog += $0 }
        let today = String(WallClock.text(milliseconds: clock.milliseconds).prefix(10))
        return try ProductImport(
            csv, settings: settings, catalog: catalog, today: today, hasSharedSupply: hasSharedSupply)
    }

    /// Applies all changes of a file, or none.
    ///
    /// - Throws: `ImportError` if the catalog rejects a change.
    func apply(file: ProductImport, dryRun: Bool) async throws -> ProductImportReport {
        do {
            return file.report(on: try await apply(file.changes, dryRun: dryRun), applied: !dryRun)
        } catch let error as ProductChangeError {
            throw file.mistake(for: error)
        }
    }

    /// Passes all products that match `search` to `body`, including withdrawn ones.
    func forEachPage(search: String? = nil, _ body: ([CatalogProduct]) throws -> Void) async throws {
        var cursor: String?
        repeat {
            let page = try await page(ProductQuery(limit: ProductQuery.maxLimit, cursor: cursor, search: search))
            try body(page.products)
            cursor = page.nextCursor
        } while cursor != nil
    }
}
