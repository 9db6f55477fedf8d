import ApusCSV

/// The cells of one row by their meaning. A missing cell is empty.
struct ImportRecord {
    let line: Int
    private var cells: [ImportField: String]

    init(_ row: CSVTable.Row, columns: [ImportField: Int]) {
        line = row.line
        cells = columns.mapValues { CSV.unescaped(row[$0]) }
    }

    subscript(field: ImportField) -> String {
        get { cells[field] ?? "" }
        set { cells[field] = newValue }
    }

    /// The SKU, or else the ID, without the apostrophe that makes a spreadsheet keep digits as text.
    var code: String { String((self[.sku].isEmpty ? self[.id] : self[.sku]).drop { $0 == "'" }) }

    /// The values that distinguish a variant, such as its size and color.
    var options: [String] { ImportField.options.map { self[$0] }.filter { !$0.isEmpty } }

    /// Fills empty cells from the row of the product that this row is a variant of.
    mutating func inherit(_ fields: [ImportField], from parent: ImportRecord) {
        for field in fields where self[field].isEmpty { self[field] = parent[field] }
    }
}
