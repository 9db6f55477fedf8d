import ApusCSV
import ApusText

/// The header of a product file and the meaning of its columns.
struct ImportLayout {
    private static let maxTitleRows: Int = 50
    private static let maxColumns: Int = 1000

    let header: CSVTable.Row
    let headings: [ImportHeading]
    let format: ImportFormat
    /// The headings that the user has assigned to fields. An empty one means that the field is not imported.
    let choices: [ImportField: String]
    let titles: ArraySlice<CSVTable.Row>
    let rows: ArraySlice<CSVTable.Row>
    private(set) var columns: [ImportField: Int] = [:]

    init(_ table: CSVTable, settings: ImportSettings) throws(ImportError) {
        guard let first = table.rows.first else { throw ImportError(mistakes: ["the file is empty"]) }
        let choices = try Self.choices(in: settings)
        let start: [CSVTable.Row] = Array(table.rows.prefix(Self.maxTitleRows))
        let wooCommerce: (index: Int, columns: WooCommerceColumns)? = WooCommerceColumns.find(in: start)
        let scores: [Int] = start.map {
            $0.cells.prefix(Self.maxColumns).count { Self.isHeading($0, choices: choices) }
        }
        guard let best = scores.max(), best >= 2 || !choices.isEmpty || wooCommerce != nil else {
            throw ImportError(
                line: first.line,
                "found no header; name the columns id, name, description, price and stock, separated by commas, "
                    + "semicolons, tabs or pipes, or use \(settings.spelling("column", "FIELD=HEADING")) for each")
        }
        // In a language that we do not know, a row with "visible" and "parent" has more headings than the header.
        let named: Int = best >= 2 ? scores.firstIndex(of: best) ?? 0 : 0
        let index: Int = best > 4 ? named : wooCommerce?.index ?? named
        // The products of an earlier, narrower table would be taken for titles.
        if let earlier = scores.prefix(max(0, index - 1)).firstIndex(where: { $0 >= 2 }),
            table.rows[earlier + 1].cells.contains(where: { WrittenNumber($0) != nil })
        {
            throw ImportError(
                line: table.rows[index].line,
                "this header differs from the one in line \(table.rows[earlier].line); import each table separately")
        }
        header = table.rows[index]
        titles = table.rows[..<index]
        rows = table.rows[(index + 1)...]
        self.choices = choices
        var headings: [ImportHeading] = header.cells.prefix(Self.maxColumns).map(ImportHeading.init)
        if let wooCommerce, wooCommerce.index == index { wooCommerce.columns.interpret(&headings) }
        format = ImportFormat(headings: headings, rows: rows)
        format.interpret(&headings, of: header)
        self.headings = headings

        for (field, heading) in choices where !heading.isEmpty { columns[field] = try column(named: heading) }
        var rivals: [ImportField: [Int]] = [:]
        for field in ImportField.allCases where choices[field] == nil && uses(field) {
            let candidates: [Int] = candidates(for: field)
            guard let column = candidates.first else { continue }
            columns[field] = column
            guard !ImportField.options.contains(field) else { continue }
            rivals[field] = candidates.dropFirst().filter { other in rows.contains { $0[other] != $0[column] } }
        }
        // WooCommerce's ID only stands in for a missing SKU. In other files, the ID wins unless it is empty.
        if format != .wooCommerce, format != .square, let id = columns[.id] ?? columns[.handle], hasValues(id) {
            columns[.sku] = nil
        }
        guard [.id, .sku, .handle, .name].contains(where: { columns[$0] != nil }) else {
            throw ImportError(
                line: header.line, "no column has IDs or names; use \(settings.spelling("column", "name=HEADING"))")
        }
        let questions: [String] = questions(rivals: rivals, settings: settings)
        guard questions.isEmpty else { throw ImportError(mistakes: questions.map { "line \(header.line): \($0)" }) }
    }

    static func choices(in settings: ImportSettings) throws(ImportError) -> [ImportField: String] {
        var choices: [ImportField: String] = [:]
        for entry in settings.columns {
            let parts = entry.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard parts.count == 2, let field = ImportField(rawValue: parts[0].trimmed.lowercased()) else {
                let fields = ImportField.allCases.map(\.rawValue).joined(separator: ", ")
                throw ImportError(mistakes: ["the column \(entry.excerpt) is not FIELD=HEADING with one of \(fields)"])
            }
            choices[field == .sku ? .id : field] = parts[1].plainCode.lowercased()
        }
        return choices
    }

    static func isHeading(_ text: String, choices: [ImportField: String]) -> Bool {
        guard (1...200).contains(text.utf8.count), Int(text) == nil else { return false }
        return ImportHeading(text).meaning != nil || choices.values.contains(text.plainCode.lowercased())
    }

    private func uses(_ field: ImportField) -> Bool {
        let hasHandles: Bool = [.shopify, .bigCommerce, .wix, .squarespace, .square].contains(format)
        return switch field {
        case .id: !hasHandles
        case .sku: format != .shopify && choices[.id, default: ""].isEmpty
        case .option1: hasHandles || format == .wooCommerce
        case .option2, .option3, .option4, .option5, .option6: uses(.option1) && format != .square
        case .handle, .tracker: hasHandles
        case .type: [.wooCommerce, .magento, .bigCommerce, .wix].contains(format)
        case .parent: format == .wooCommerce
        case .salePrice, .saleStart, .saleEnd:
            // The user may have to choose among Magento's price columns, which must not turn its sale prices off.
            format == .magento
                ? columns[.price].map { headings[$0].key } == "price"
                : [.wooCommerce, .bigCommerce, .squarespace].contains(format) && choices[.price] == nil
        case .summary: choices[.description] == nil
        case .inStock: choices[.stock] != ""
        case .exportedStock: choices[.stock] == nil || columns[.stock].map { headings[$0].key } == "stock"
        // In other files, such a column may have a date or a yes.
        case .exported: hasExportedValues
        default: true
        }
    }

    private var hasExportedValues: Bool {
        candidates(for: .exported).contains { column in
            rows.contains { $0[column].utf8.count == ExportedValues.length }
        }
    }

    private func column(named heading: String) throws(ImportError) -> Int {
        let matches = headings.indices.filter { header[$0].plainCode.lowercased() == heading }
        if matches.count == 1 { return matches[0] }
        if let number = Int(heading), (1...headings.count).contains(number) { return number - 1 }
        throw ImportError(
            line: header.line, "\(matches.count) columns are named \(heading.excerpt); use the column's number, from 1")
    }

    /// Returns the unused columns whose headings suit `field` best. Empty ones count only if there is no other.
    private func candidates(for field: ImportField) -> [Int] {
        let named = headings.indices.filter { headings[$0].meaning?.field == field && !columns.values.contains($0) }
        let rank = named.compactMap { headings[$0].meaning?.rank }.min()
        let best = named.filter { headings[$0].meaning?.rank == rank }
        let filled = best.filter { hasValues($0) }
        return filled.isEmpty ? Array(best.prefix(1)) : filled
    }
}
