import ApusCSV

extension CatalogProduct {
    public static let csvHeader: String = CSV.line([
        "id", "name", "description", "price", "stock", "status", "exported_stock", "exported",
    ])

    public var statusText: String { isWithdrawn ? "withdrawn" : "active" }

    /// The product as a row that the import reads back unchanged.
    ///
    /// The last two cells let the import tell an edited cell from one that sales or other changes have outdated.
    public var csvLine: String {
        let cells = [
            id, name, description, price.decimalText, "\(available)", statusText, "\(available)",
            ExportedValues(self).text,
        ]
        // Text that already looks escaped needs another apostrophe, because the import removes one.
        return CSV.line(cells.map { CSV.unescaped($0) == $0 ? $0 : "'" + $0 })
    }
}

extension ProductDifference {
    /// One line with the values of a new product, or with the old and new values of the fields that differ.
    public var summary: String {
        let price = after.price.text(in: after.currency)
        guard let before else {
            return "+ \(after.id): \(after.name.excerpt), \(price), stock \(after.available), \(after.statusText)"
        }
        var parts: [String] = []
        if before.name != after.name { parts.append("name \(before.name.excerpt) -> \(after.name.excerpt)") }
        if before.description != after.description {
            parts.append("description \(before.description.excerpt) -> \(after.description.excerpt)")
        }
        if before.price != after.price { parts.append("price \(before.price.decimalText) -> \(price)") }
        if before.available != after.available { parts.append("stock \(before.available) -> \(after.available)") }
        if before.isWithdrawn != after.isWithdrawn { parts.append("\(before.statusText) -> \(after.statusText)") }
        return parts.isEmpty ? "= \(after.id): unchanged" : "~ \(after.id): \(parts.joined(separator: ", "))"
    }
}
