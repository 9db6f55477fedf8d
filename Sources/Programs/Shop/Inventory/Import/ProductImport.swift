import ApusApp
import ApusCSV
import ApusSecurity

/// A product file that has been read against the current catalog.
struct ProductImport {
    private let file: ProductFile
    private let encoding: String
    private let editor: CatalogEditor

    /// - Throws: `CSVError` or `ImportError`.
    init(_ csv: CSVFile, settings: ImportSettings, editor: CatalogEditor) async throws {
        var catalog: [CatalogProduct] = []
        try await editor.forEachPage { catalog += $0 }
        let today = WallClock.text(milliseconds: WallClock.system.milliseconds).prefix(10)
        file = try ProductFile(csv.text, settings: settings, catalog: catalog, today: String(today))
        encoding = csv.encoding
        self.editor = editor
    }

    /// Applies all changes or none.
    ///
    /// - Throws: `ImportError` if the catalog rejects a change.
    func apply(dryRun: Bool) async throws -> ProductImportReport {
        do {
            let differences = try await editor.apply(file.changes.map(\.change), dryRun: dryRun)
            return ProductImportReport(file, encoding: encoding, differences: differences, applied: !dryRun)
        } catch let error as ProductChangeError {
            throw ImportError(line: file.changes[error.index].line, error.description)
        }
    }
}

extension CatalogEditor {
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
