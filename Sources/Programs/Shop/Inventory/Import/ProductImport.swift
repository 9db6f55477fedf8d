import ApusApp
import ApusCSV
import ApusSecurity
import ApusText

/// A product file that has been read against the current catalog.
struct ProductImport {
    private let file: ProductFile
    private let changes: [ProductChange]
    private let encoding: String
    private let editor: CatalogEditor

    /// - Throws: `CSVError` or `ImportError`.
    init(_ csv: CSVFile, settings: ImportSettings, editor: CatalogEditor) async throws {
        var catalog: [CatalogProduct] = []
        try await editor.forEachPage { catalog += $0 }
        let today = WallClock.text(milliseconds: WallClock.system.milliseconds).prefix(10)
        file = try ProductFile(csv.text, settings: settings, catalog: catalog, today: String(today))
        let keepsShares: Bool = editor.hasSharedSupply && !settings.setsLocalShare
        changes = keepsShares ? try file.changesKeepingShares() : file.changes.map(\.change)
        encoding = csv.encoding.description
        self.editor = editor
    }

    /// Applies all changes or none.
    ///
    /// - Throws: `ImportError` if the catalog rejects a change.
    func apply(dryRun: Bool) async throws -> ProductImportReport {
        do {
            let differences = try await editor.apply(changes, dryRun: dryRun)
            return ProductImportReport(file, encoding: encoding, differences: differences, applied: !dryRun)
        } catch let error as ProductChangeError {
            throw ImportError(line: file.changes[error.index].line, error.description)
        }
    }
}

extension ProductFile {
    /// Returns the changes for a site, which has only a share of each stock. Sites rebalance their shares, so setting one
    /// to the same number again would raise the total.
    ///
    /// - Throws: `ImportError` if a row would set the stock of an existing product.
    fileprivate func changesKeepingShares() throws -> [ProductChange] {
        try changes.map { line, change in
            guard let stock = change.stock, let share = catalog[change.id]?.available else { return change }
            guard stock == .set(share) else {
                throw ImportError(
                    line: line,
                    "\(change.id.excerpt) exists, and this site has only a share of its stock (\(share)); ignore the "
                        + "quantities with \(settings.spelling("column", "stock=")), or use "
                        + "\(settings.spelling("local-share")) to set this site's shares, to which those of the other "
                        + "sites are added")
            }
            var kept: ProductChange = change
            kept.stock = nil
            return kept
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
