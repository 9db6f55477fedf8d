extension ProductFile {
    /// Returns the products that Magento sells in its default store.
    ///
    /// A product continues in further rows: with its SKU for each store view in Magento 2, and without a SKU for each
    /// store view, category or variant in Magento 1.
    mutating func magentoProducts(in records: [ImportRecord]) -> [ImportRecord] {
        func isDefault(_ record: ImportRecord) -> Bool { ["", "admin"].contains(record[.store]) }
        let mainRows = Dictionary(records.map { ($0.code, $0) }) { !isDefault($0) && isDefault($1) ? $1 : $0 }
        var products: [ImportRecord] = []
        var soldAsParts: Set<Substring> = []
        var main: ImportRecord?
        for record in records {
            if !record.code.isEmpty { main = mainRows[record.code] }
            guard let main else {
                products.append(record)
                continue
            }
            if !record[.variants].isEmpty || !record[.members].isEmpty, isWithdrawn(main) != true {
                // Magento 2 writes `sku=A,size=S|sku=B,size=M` and `A=1.0000,B=1.0000`.
                soldAsParts.formUnion(
                    record[.variants].split { $0 == "|" || $0 == "," }.map { $0.trimmingPrefix("sku=") })
                soldAsParts.formUnion(record[.members].split(separator: ",").map { $0.prefix { $0 != "=" } })
            }
            let isView: Bool = !isDefault(record) || layout.choices[.store] == ""
            if main.line != record.line, isView || record.code.isEmpty && record[.name].isEmpty {
                skipContinuation(record, of: main)
            } else if let type = ["configurable", "grouped", "bundle"].first(where: { $0 == record[.type] }) {
                note(record.line, "Skipped a product of the type \(type), which cannot be ordered itself")
            } else {
                products.append(record)
            }
        }
        guard layout.columns[.variants] != nil || !records.contains(where: { $0[.type] == "configurable" }) else {
            return products
        }
        return products.map { product in
            let isHidden: Bool = ["1", "notvisibleindividually"].contains(ImportWords.word(product[.visibility]))
            guard isHidden, !soldAsParts.contains(product.code[...]) else { return product }
            note(product.line, "Withdrew a product that is not visible individually and no variant of one on sale")
            var product: ImportRecord = product
            product[.published] = "0"
            return product
        }
    }

    private mutating func skipContinuation(_ record: ImportRecord, of main: ImportRecord) {
        let fields: [ImportField] = [.price, .salePrice, .status, .published]
        guard layout.columns[.store] != nil, let field = fields.first(where: { !["", main[$0]].contains(record[$0]) })
        else { return note(record.line, "Skipped a row that continues a product or translates it for a store view") }
        reject(
            record.line,
            "in the store view \(record[.store].excerpt), \(field.rawValue) differs from line \(main.line); "
                + "to use the default values, use \(settings.spelling("column", "store="))")
    }
}
