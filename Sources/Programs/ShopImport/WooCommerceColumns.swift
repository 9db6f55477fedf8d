import ApusCSV
import ApusText

/// The columns of a whole WooCommerce export. WooCommerce translates their headings, but not their order or values.
///
/// The order is that of `WC_Product_CSV_Exporter::get_default_column_names`.
struct WooCommerceColumns {
    private let visibility: Int
    private let weight: Int

    /// Returns the first of `rows` that is the header of such an export, with its columns.
    static func find(in rows: [CSVTable.Row]) -> (index: Int, columns: WooCommerceColumns)? {
        for index in rows.indices {
            for row in rows[(index + 1)...] {
                if let columns = WooCommerceColumns(header: rows[index], row: row) { return (index, columns) }
            }
        }
        return nil
    }

    /// Returns nil unless `row` has WooCommerce's own values in the expected columns.
    private init?(header: CSVTable.Row, row: CSVTable.Row) {
        // Newer versions have a GTIN after the SKU, and a threshold after the stock.
        guard ImportFormat.isWooCommerceType(row[1]) || ["grouped", "external"].contains(row[1]),
            let visibility = [6, 7].first(where: { ["visible", "catalog", "search", "hidden"].contains(row[$0]) }),
            ["taxable", "shipping", "none"].contains(row[visibility + 5]),
            let weight = [visibility + 11, visibility + 12].first(where: { header[$0].plainCode.contains("(") }),
            header.cells.count > weight + 20, ["0", "1"].contains(row[weight + 4]),
            Int(row[weight + 20].drop { $0 == "'" }) != nil
        else { return nil }
        self.visibility = visibility
        self.weight = weight
    }

    func interpret(_ headings: inout [ImportHeading]) {
        let fields: [Int: ImportField] = [
            0: .id, 1: .type, 2: .sku, visibility - 3: .name, visibility - 2: .published, visibility: .visibility,
            visibility + 1: .summary, visibility + 2: .description, visibility + 3: .saleStart,
            visibility + 4: .saleEnd, visibility + 7: .inStock, visibility + 8: .stock, weight + 6: .salePrice,
            weight + 7: .price, weight + 14: .parent,
        ]
        // Known headings win, because the merchant may have swapped columns. But translations call the ID "Code", the
        // flag "In stock", and the sale price "Selling price".
        let misleading: [ImportField] =
            [.id, .sku, .inStock] + (headings[weight + 7].meaning?.field == .salePrice ? [] : [.salePrice])
        for column in 0...weight + 20 {
            headings[column].isIrrelevant = true
            guard let field = fields[column] else { continue }
            let known: ImportField? = misleading.contains(field) ? nil : headings[column].meaning?.field
            headings[column].meaning = (known ?? field, ImportHeading.certain)
        }
    }
}
