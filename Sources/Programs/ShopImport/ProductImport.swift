public import ApusCSV
import ApusText

/// A product file that has been read against the current catalog.
public struct ProductImport {
    /// One change for each product of the file.
    public let changes: [ProductChange]
    private let file: ProductFile
    private let encoding: String

    /// Reads the file.
    ///
    /// - Parameters:
    ///   - today: the date as `2026-01-31`, which decides whether a sale price applies.
    ///   - hasSharedSupply: whether the catalog has only this site's share of each stock.
    /// - Throws: `CSVError` or `ImportError`.
    public init(
        _ csv: CSVFile, settings: ImportSettings, catalog: [CatalogProduct], today: String, hasSharedSupply: Bool
    ) throws {
        file = try ProductFile(csv.text, settings: settings, catalog: catalog, today: today)
        let keepsShares: Bool = hasSharedSupply && !settings.setsLocalShare
        changes = keepsShares ? try file.changesKeepingShares() : file.changes.map(\.change)
        encoding = csv.encoding.description
    }

    /// Returns the report on the differences that `changes` have made, or would make.
    public func report(on differences: [ProductDifference], applied: Bool) -> ProductImportReport {
        ProductImportReport(file, encoding: encoding, differences: differences, applied: applied)
    }

    /// Returns the catalog's rejection of one of `changes` as a mistake in its line of the file.
    public func mistake(for error: ProductChangeError) -> ImportError {
        ImportError(line: file.changes[error.index].line, error.description)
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
