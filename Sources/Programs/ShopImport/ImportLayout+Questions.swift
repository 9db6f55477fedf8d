import ApusCSV

// The import asks before it ignores a column that could change a price, the stock or whether a product is sold.
extension ImportLayout {
    private static let maxNamedColumns: Int = 10

    /// Returns the questions that `settings` do not answer.
    ///
    /// - Parameter rivals: for each field, the other columns whose headings match it as well as the chosen column.
    func questions(rivals: [ImportField: [Int]], settings: ImportSettings) -> [String] {
        let ignored: [Int] = headings.indices.filter { column in
            !columns.values.contains(column) && !headings[column].isIrrelevant
                && headings[column].meaning.flatMap { choices[$0.field] } == nil
                && !rivals.values.contains { $0.contains(column) }
        }
        var rivals: [ImportField: [Int]] = rivals
        var questions: [String] = []
        var adjustment: String = ""
        if choices[.price] == nil {
            let others: [Int] = ignored.filter { mayBePrice($0) }
            let changes: [Int] = ignored.filter { !others.contains($0) && mayChangePrice($0) }
            rivals[.price, default: []] += others
            if !changes.isEmpty {
                adjustment =
                    "; the shop adds no tax and applies no discount, so it ignores column \(names(changes, " and "))"
            }
            if adjustment.isEmpty, isPriceQualified {
                adjustment = "; the file calls it net, a cost or the price of many units, and the shop converts nothing"
            }
            if !adjustment.isEmpty, let price = columns[.price], rivals[.price] == [] {
                questions.append(
                    "the price in column \(names([price])) may not be final\(adjustment); enter the prices that buyers "
                        + "pay, and confirm them with \(settings.spelling("column", "price=\(price + 1)"))")
            }
        }
        if choices[.stock] == nil, columns[.stock] == nil || !isWholeExport {
            rivals[.stock, default: []] += ignored.filter { mayBeStock($0) }
        }
        for field in ImportField.allCases {
            guard let others = rivals[field], !others.isEmpty else { continue }
            let candidates: [Int] = (others + [columns[field]].compactMap(\.self).filter { hasValues($0) }).sorted()
            let example: Int = candidates.first { field == .price && headings[$0].isGross } ?? candidates[0]
            let none: String = ", or none with \(settings.spelling("column", "stock="))"
            let end: String = field == .stock ? none : field == .price ? adjustment : ""
            questions.append(
                "the \(field.rawValue) may be in column \(names(candidates)); choose one, for example with "
                    + settings.spelling("column", "\(field.rawValue)=\(example + 1)") + end)
        }
        let switches: [ImportField?] = ignored.map { rivals[.stock]?.contains($0) == true ? nil : switchField(of: $0) }
        for field in [ImportField.inStock, .orderable, .withdrawn] where choices[field] == nil {
            let candidates: [Int] = zip(ignored, switches).filter { $0.1 == field }.map(\.0)
            guard let first = candidates.first, field != .inStock || choices[.stock] != "" else { continue }
            questions.append(
                "column \(names(candidates)) may say that a product is \(field == .inStock ? "sold out" : "not for sale"); "
                    + "read it with \(settings.spelling("column", "\(field.rawValue)=\(first + 1)")), or ignore it with "
                    + settings.spelling("column", "\(field.rawValue)="))
        }
        return questions
    }

    func hasValues(_ column: Int) -> Bool { rows.contains { !$0[column].isEmpty } }

    /// Whether the file has the structure of another system's export, whose other columns are known to be harmless.
    private var isWholeExport: Bool {
        columns[.type] != nil || columns[.option1] != nil || format == .magento || format == .prestaShop
    }

    /// Whether the heading of the price, a title or a row of units says that buyers pay another amount.
    private var isPriceQualified: Bool {
        guard let price = columns[.price], hasValues(price), !headings[price].isGross else { return false }
        let heading: ImportHeading = headings[price]
        let remark = ImportHeading(heading.words.dropFirst(heading.name.count).joined(separator: " "))
        let notices: [ImportHeading] = titles.map { ImportHeading($0.cells.joined(separator: " ")) }
        return heading.isNet || remark.isOtherAmount || remark.words.contains { ["10", "100", "1000"].contains($0) }
            || ImportHeading(rows.first?[price] ?? "").isNet
            || notices.contains { $0.isNet && ($0.mentionsPrice || $0.mentionsTax) }
    }

    private func names(_ columns: [Int], _ separator: String = " or ") -> String {
        columns.prefix(Self.maxNamedColumns).map { "\($0 + 1) (\(header[$0].excerpt))" }.joined(separator: separator)
    }

    private func mayBePrice(_ column: Int) -> Bool {
        let heading: ImportHeading = headings[column]
        guard !heading.isOtherAmount else { return false }
        let isNamed: Bool = heading.mentionsPrice || heading.isGross || isSubheading(column, of: .price)
        guard isNamed || !isWholeExport && !heading.isSum && !heading.isTax && !heading.isNet && !heading.isDiscount
        else { return false }
        let hasCurrency: Bool = heading.words.contains(where: AmountParser.isCurrency)
        return rows.contains { row in
            let cell: String = row[column]
            return
                (isNamed || hasCurrency || cell.first?.isCurrencySymbol == true || cell.last?.isCurrencySymbol == true)
                && Self.isAmount(cell) && cell != columns[.price].map { row[$0] }
        }
    }

    private func mayChangePrice(_ column: Int) -> Bool {
        let heading: ImportHeading = headings[column]
        guard let price = columns[.price] else { return false }
        if headings[price].isNet, heading.mentionsTax {
            return rows.contains { $0[column].contains { $0.isLetter || $0.isNumber && $0 != "0" } }
        }
        if columns[.salePrice] != nil, columns[.saleEnd] == nil, heading.mentionsPrice || heading.isDiscount,
            rows.contains(where: { !SaleDate.readings(of: $0[column]).isEmpty })
        {
            return true
        }
        return (heading.isDiscount && !heading.isOtherAmount || heading.isTax && !headings[price].isGross)
            && rows.contains { Self.isAmount($0[column]) }
    }

    private func mayBeStock(_ column: Int) -> Bool {
        guard headings[column].mentionsStock || isSubheading(column, of: .stock) else { return false }
        let stock: Int? = columns[.stock].flatMap { hasValues($0) ? $0 : nil }
        return rows.contains { row in
            // Beside a stock column, a column of zeros is another warehouse that is empty.
            (Self.isAmount(row[column]) || row[column] == "0" && (stock == nil || headings[column].meaning != nil))
                && row[column] != stock.map { row[$0] }
        }
    }

    /// Returns the field that a column would represent if its values take some product off sale.
    private func switchField(of column: Int) -> ImportField? {
        let heading: ImportHeading = headings[column]
        let isUsed: Bool =
            heading.meaning.map { [.status, .published, .orderable, .withdrawn].contains($0.field) } ?? false
        guard !isUsed, heading.switchField != nil || !isWholeExport else { return nil }
        let cells: Set<String> = Set(rows.map { $0[column] })
        // Case folding is slow, so it skips long numbers such as barcodes and weights.
        let words: Set<Substring> = Set(
            cells.filter { $0.first?.isNumber != true || $0.count <= 3 }.map(ImportWords.word))
        switch heading.switchField {
        case .withdrawn: if !words.isDisjoint(with: ImportWords.yes) { return .withdrawn }
        case .some: if !words.isDisjoint(with: ImportWords.unlisted) || words == ["x", ""] { return .orderable }
        case nil: break
        }
        if !words.isDisjoint(with: ImportWords.withdrawn) { return .orderable }
        let isSoldOut: Bool =
            !words.isDisjoint(with: ImportWords.soldOut)
            && rows.contains { row in
                columns[.stock].map { row[$0] } != "0" && ImportWords.soldOut.contains(ImportWords.word(row[column]))
            }
        return isSoldOut ? .inStock : nil
    }

    /// Detects the second column under a merged heading, such as "gross" beside "net" under "Price".
    private func isSubheading(_ column: Int, of field: ImportField) -> Bool {
        header[column].isEmpty && columns[field] == column - 1 && rows.first?[column].first?.isLetter == true
    }

    /// Returns whether a cell looks like a number other than 0, perhaps with a unit.
    private static func isAmount(_ cell: String) -> Bool {
        cell.utf8.count <= 30 && cell.utf8.contains { (0x31...0x39).contains($0) } && cell.count(where: \.isLetter) <= 4
            && SaleDate.readings(of: cell).isEmpty
    }
}
