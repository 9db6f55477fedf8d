import ApusCSV

/// Turns the rows of a product file into changes of the catalog, and collects its mistakes.
struct ProductFile {
    private static let totalWords: Set<Substring> = Set(
        """
        total totals subtotal grandtotal sum summe gesamt gesamtsumme zwischensumme ergebnis gesamtergebnis totalgeneral \
        soustotal somme totale totaal eindtotaal suma razem summa
        """.split(separator: " "))

    let layout: ImportLayout
    let separator: Character
    let settings: ImportSettings
    let catalog: [String: CatalogProduct]
    let catalogByName: [String: [CatalogProduct]]
    private(set) var parser: AmountParser
    private(set) var isInCents: Bool = false
    private(set) var changes: [(line: Int, change: ProductChange)] = []
    /// The lines that were skipped or adjusted, by explanation.
    private(set) var notes: [String: [Int]] = [:]
    private var mistakes: [(line: Int, text: String)] = []

    /// - Parameter today: the date as `2026-01-31`, which decides whether a sale price applies.
    /// - Throws: `CSVError` or `ImportError`.
    init(_ text: String, settings: ImportSettings, catalog: [CatalogProduct], today: String) throws {
        let choices = try ImportLayout.choices(in: settings)
        let table = try CSVTable(text) { ImportLayout.isHeading($0, choices: choices) }
        layout = try ImportLayout(table, settings: settings)
        separator = table.separator
        self.settings = settings
        self.catalog = Dictionary(catalog.map { ($0.id, $0) }) { first, _ in first }
        catalogByName = Dictionary(grouping: catalog) { $0.name.oneLine.lowercased() }
        parser = AmountParser(ignoresCurrency: settings.ignoresCurrency)

        readUnits()
        var records = readRecords()
        switch layout.format {
        case .shopify: records = shopifyProducts(in: records)
        case .wooCommerce: records = wooCommerceProducts(in: records)
        case .magento: records = magentoProducts(in: records)
        case .bigCommerce, .wix, .squarespace, .square: records = variantProducts(in: records)
        case .spreadsheet, .prestaShop: break
        }
        parser.decimalMark =
            settings.decimalMark
            ?? AmountParser.decimalMark(of: records.flatMap { [$0[.price], $0[.salePrice], $0[.stock]] })
        records = records.map { applyingSale(to: $0, today: today) }
        checkCrosses(in: records)
        checkSubtotals(in: records)
        readChanges(records)
        if changes.isEmpty, mistakes.isEmpty {
            reject(layout.header.line, "no product to import follows the header")
            for (text, lines) in notes.sorted(by: { $0.key < $1.key }) { reject(lines[0], text) }
        }
        guard mistakes.isEmpty else {
            let first = mistakes.sorted { $0.line < $1.line }.prefix(ImportError.maxMistakes + 1)
            throw ImportError(mistakes: first.map { "line \($0.line): \($0.text)" })
        }
    }

    /// Whether another shop system wrote the file. Its merchant cannot be expected to correct what that system allows.
    var isExport: Bool { layout.format != .spreadsheet }

    mutating func reject(_ line: Int, _ text: String) { mistakes.append((line, text)) }

    mutating func note(_ line: Int, _ text: String) { notes[text, default: []].append(line) }

    mutating func check(currency: String, line: Int) {
        do {
            try parser.check(currency: currency)
        } catch {
            reject(line, "the price \(settings.explain(error))")
        }
    }

    /// Reads the unit of prices from their heading, and from titles such as "Prices in USD".
    private mutating func readUnits() {
        guard let column = layout.columns[.price] else { return }
        readUnit(layout.headings[column], line: layout.header.line)
        for title in layout.titles {
            let heading = ImportHeading(title.cells.joined(separator: " "))
            let units: [String] = zip(heading.words, heading.words.dropFirst()).compactMap {
                ["in", "en"].contains($0) ? $1 : nil
            }
            if units.contains(where: ["cent", "cents", "centimes"].contains) { isInCents = true }
            guard
                heading.mentionsPrice && !heading.isOtherAmount || units.contains(where: AmountParser.isCurrency)
                    || ImportHeading(title[0]).meaning?.field == .currency
            else { continue }
            check(currency: heading.words.first(where: AmountParser.isCurrency)?.uppercased() ?? "", line: title.line)
        }
    }

    private mutating func readUnit(_ heading: ImportHeading, line: Int) {
        if heading.words.contains(where: ["cent", "cents", "ct", "centimes", "minor", "pricecents"].contains) {
            isInCents = true
        }
        check(currency: heading.words.first(where: AmountParser.isCurrency)?.uppercased() ?? "", line: line)
    }

    /// Returns the rows that describe products, and rejects those whose cells do not line up with the header.
    private mutating func readRecords() -> [ImportRecord] {
        let header = layout.header.cells
        let width = (header.lastIndex { !$0.isEmpty } ?? 0) + 1
        var records: [ImportRecord] = []
        var previousWidth: Int = 0
        let isUniform: Bool = layout.rows.count > 1 && Set(layout.rows.map(\.cells.count)).count == 1
        for row in layout.rows where row.cells != header {
            let record = ImportRecord(row, columns: layout.columns)
            let labels = [record.code, record[.handle], record[.name]].filter { !$0.isEmpty }
            if row[0].hasPrefix("# ") || row[0].hasPrefix("```"), record[.price].isEmpty, record[.stock].isEmpty {
                note(row.line, "Skipped a comment")
            } else if row.hasStrayQuote {
                reject(row.line, "text follows a closing quote; put the whole cell in quotes, and double those in it")
            } else if row.line == layout.rows.first?.line, labels.allSatisfy({ $0 == "-" }),
                !row.cells.joined().contains(where: \.isNumber)
            {
                readUnit(ImportHeading(record[.price]), line: row.line)
                note(row.line, "Skipped a row of units")
            } else if labels.count <= 1, record[.description].isEmpty, isTotal(labels.first ?? row[0]) {
                note(row.line, "Skipped a total")
            } else if row.cells.count < width, !isComplete(row, previousWidth: previousWidth, isUniform: isUniform) {
                reject(
                    row.line,
                    "the row has only \(row.cells.count) of \(width) cells; a separator is missing or the file is truncated"
                )
            } else if row.cells.dropFirst(header.count).contains(where: { !$0.isEmpty }) || hasSplitPrice(row, width) {
                let cause = separator == "," ? "a comma, such as the price 12,50," : "the separator"
                reject(row.line, "the row has more cells than the header; put a cell with \(cause) in quotes")
            } else {
                previousWidth = row.cells.count
                if let record = cleaned(record) { records.append(record) }
            }
        }
        return records
    }

    /// Returns whether an export has left out unused cells at the end of a row, in all rows or as WooCommerce does.
    ///
    /// WooCommerce writes 50 rows at a time. Each batch adds columns for its attributes, downloads and custom fields,
    /// and the header is written last.
    private func isComplete(_ row: CSVTable.Row, previousWidth: Int, isUniform: Bool) -> Bool {
        let isEarlyBatch: Bool =
            layout.format == .wooCommerce && row.cells.count >= previousWidth
            && layout.header[row.cells.count].contains { $0.isNumber || $0 == ":" || $0 == "：" }
        return (isEarlyBatch || isExport && isUniform)
            && layout.columns.allSatisfy { $0.value < row.cells.count || ImportField.options.contains($0.key) }
    }

    /// Returns the row without spreadsheet errors and placeholders, or nil if such a cell causes it to be rejected.
    private mutating func cleaned(_ record: ImportRecord) -> ImportRecord? {
        var record: ImportRecord = record
        for field in ImportField.allCases where layout.columns[field] != nil {
            let cell: String = record[field]
            if ImportWords.isError(cell) {
                // A spreadsheet takes a description that begins with a dash for a formula.
                guard isExport, field == .description || field == .summary else {
                    reject(
                        record.line, "the \(field.rawValue) is \(cell.excerpt), an error of the spreadsheet; correct it"
                    )
                    return nil
                }
                note(record.line, "Left out a description that is an error of a spreadsheet")
                record[field] = ""
            } else if field == .id || field == .sku, ImportWords.missing.contains(cell.lowercased()[...]),
                catalog[cell.lowercased()] == nil
            {
                guard isExport else {
                    reject(record.line, "the \(field.rawValue) \(cell.excerpt) means that it is missing; enter one")
                    return nil
                }
                record[field] = ""
            }
        }
        if isExport { record[.name] = MarkupStripper.text(ifMarkup: record[.name]) }
        return record
    }

    /// An empty cell changes nothing, but in a column of crosses it is meant as no.
    private mutating func checkCrosses(in records: [ImportRecord]) {
        for field in [ImportField.status, .published, .orderable, .inStock] where layout.columns[field] != nil {
            guard Set(records.map { $0[field].lowercased() }) == ["x", ""] else { continue }
            let flag: String = settings.spelling("column", field.rawValue + "=")
            for record in records where record[field].isEmpty {
                reject(
                    record.line,
                    "\(field.rawValue) is empty where others have an x; write no, or ignore it with \(flag)")
            }
        }
    }

    private func isTotal(_ label: String) -> Bool {
        let key: String = label.folded.filter { $0 != " " && $0 != ":" && $0 != "-" }
        return Self.totalWords.contains(key.prefix { $0 != "(" }) && catalog[label.lowercased()] == nil
            && catalogByName[label.lowercased()] == nil
    }

    /// Rejects a row such as "Mugs total" whose numbers are the sums of the rows above it. "Dim sum" is a product.
    private mutating func checkSubtotals(in records: [ImportRecord]) {
        let isLabelled: [Bool] = records.map { record in
            guard !isExport, record.code.isEmpty else { return false }
            let name: String = record[.name].lowercased()
            let words: [Substring] = name.split { $0 == " " || $0 == ":" }
            return [words.first, words.last].contains { Self.totalWords.contains($0 ?? "") }
                && catalogByName[name] == nil
        }
        guard isLabelled.contains(true) else { return }
        // A spreadsheet may sum the prices, the stock or both.
        var sums: [Int64] = [0, 0]
        var earlierSums: [Set<Int64>] = [[], []]
        for (record, isLabelled) in zip(records, isLabelled) {
            let values: [Int64?] = [try? parser.cents(record[.price]), try? parser.quantity(record[.stock])]
            let matches: [Bool] = (0..<2).compactMap { i in values[i].map { earlierSums[i].contains(sums[i] &- $0) } }
            if isLabelled, !matches.isEmpty, !matches.contains(false) {
                reject(record.line, "\(record[.name].excerpt) looks like a total; delete the row, or give it an ID")
                continue
            }
            for i in 0..<2 {
                earlierSums[i].insert(sums[i])
                sums[i] &+= values[i] ?? 0
            }
        }
    }

    /// Detects an unquoted decimal comma that has shifted only empty cells out of the row, or cells into unnamed columns.
    private func hasSplitPrice(_ row: CSVTable.Row, _ width: Int) -> Bool {
        guard separator == ",", row.cells.count > layout.header.cells.count || !row[width].isEmpty else { return false }
        return [layout.columns[.price], layout.columns[.salePrice]].compactMap(\.self).contains {
            row[$0].last?.isNumber == true && !row[$0].suffix(3).contains(where: \.isPunctuation)
                && row[$0 + 1].first?.isNumber == true
        }
    }

    /// Skips the new products of an export that this shop cannot sell, and names each.
    private mutating func skips(_ record: ImportRecord, id: String) -> Bool {
        guard isExport, catalog[id] == nil else { return false }
        let missing: ImportField? = [.price, .name].first { layout.columns[$0] != nil && record[$0].isEmpty }
        let price: Int64 = (try? parser.cents(record[.price], isInCents: isInCents, rounds: true)) ?? 0
        guard missing != nil || price > CatalogProduct.maxPrice else { return false }
        let limit: String = Money(CatalogProduct.maxPrice).text(in: Money.currency)
        let reason: String = missing.map { "has no \($0.rawValue)" } ?? "costs more than \(limit)"
        note(record.line, "Skipped \((record[.name].isEmpty ? id : record[.name]).excerpt), which \(reason)")
        return true
    }

    private mutating func readChanges(_ records: [ImportRecord]) {
        // Programs that hold numbers as floats write the ID 12 as 12.0.
        let hasFloatIDs = records.allSatisfy {
            $0.code.hasSuffix(".0") && Int($0.code.dropLast(2)) != nil && catalog[$0.code] == nil
        }
        var lines: [String: Int] = [:]
        let limit = mistakes.count + ImportError.maxMistakes
        for record in records where mistakes.count <= limit {
            let code = hasFloatIDs ? String(record.code.dropLast(2)) : record.code
            guard let id = productID(code: code, in: record), !skips(record, id: id) else { continue }
            if let earlier = lines.updateValue(record.line, forKey: id) {
                let source = code.isEmpty ? record[.name] : code
                reject(record.line, "\(source.excerpt) is a duplicate: line \(earlier) also has the ID \(id.excerpt)")
            }
            var change = change(of: id, in: record)
            changes.append((record.line, change))
            // Scanning every description twice is slow, so those that cannot be too long are left to `CatalogEditor`.
            if change.description?.utf8.count ?? 0 <= CatalogProduct.maxDescriptionLength { change.description = nil }
            do {
                // Validating here reports every invalid row, whereas `CatalogEditor` would stop at the first.
                _ = try ProductChange.validated([change])
            } catch {
                reject(record.line, "\(error)")
            }
        }
    }
}
