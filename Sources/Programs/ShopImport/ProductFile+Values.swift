import Foundation

extension ProductFile {
    /// Returns the ID of a row. A row without a code means the product of its name.
    mutating func productID(code: String, in record: ImportRecord) -> String? {
        if code.utf8.contains(UInt8(ascii: "+")), code.first != "+", Double(code.replacing(",", with: ".")) != nil {
            reject(record.line, "a spreadsheet has rounded the ID to \(code.excerpt); format the column as text")
            return nil
        }
        if let id = ProductID.derived(from: code) {
            guard catalog[id] == nil, let number = Double(id),
                let old = catalogByName[record[.name].oneLine.lowercased()]?.first(where: { Double($0.id) == number })
            else { return id }
            reject(record.line, "a spreadsheet may have changed the ID \(old.id) to \(id); format the column as text")
            return nil
        }
        let name = record[.name].oneLine
        let namesakes = catalogByName[name.lowercased()] ?? []
        if namesakes.count == 1 { return namesakes[0].id }
        guard let id = ProductID.derived(from: name) else {
            reject(record.line, "the row has neither an ID nor a name")
            return nil
        }
        guard let other = namesakes.first ?? catalog[id] else { return id }
        reject(
            record.line,
            "\(name.excerpt) may mean the product \(other.id) (\(other.name.excerpt)) or another one; "
                + "give it an ID in a column named id")
        return nil
    }

    /// Returns the change that a row asks for. An empty cell leaves its field as it is.
    mutating func change(of id: String, in record: ImportRecord) -> ProductChange {
        let product = catalog[id]
        var change = ProductChange(id: id)
        if !record[.name].isEmpty, record[.name] != product?.name {
            change.name = fitted(record[.name].oneLine.composed, as: .name, line: record.line)
        }
        let text = description(in: record, current: product?.description)
        if !text.isEmpty, text != product?.description { change.description = text.composed }
        check(currency: record[.currency], line: record.line)
        change.price = price(in: record)
        change.stock = stock(in: record, of: product).map { .set($0) }
        if ["hidden", "none"].contains(record[.visibility]) {
            note(record.line, "Products that were sold but hidden from the catalog are listed like the others")
        }
        change.isWithdrawn = isWithdrawn(record)
        if let product { keepEdits(of: &change, in: record, current: product) }
        for field in [ImportField.name, .price] where product == nil && record[field].isEmpty {
            let flag = settings.spelling("column", "\(field.rawValue)=HEADING")
            let advice = layout.columns[field] == nil ? "; add such a column, or name it with \(flag)" : ""
            reject(record.line, "\(id.excerpt) is a new product, so it needs a \(field.rawValue)\(advice)")
        }
        return change
    }

    private mutating func description(in record: ImportRecord, current: String?) -> String {
        let cell = record[.description].isEmpty ? record[.summary] : record[.description]
        let isHTML = layout.columns[.description].map { layout.headings[$0].words.contains("html") } ?? false
        // Our own export has the text as it is stored, even if that looks like HTML.
        guard isHTML || isExport else { return cell == current ? cell : MarkupStripper.text(ifMarkup: cell) }
        let text = MarkupStripper.text(of: cell, hasEscapedNewlines: layout.format == .wooCommerce)
        return fitted(text, as: .description, line: record.line)
    }

    /// Shortens the text of an export, and removes the control characters that a wrong encoding has left in it.
    private mutating func fitted(_ text: String, as field: ImportField, line: Int) -> String {
        guard isExport || field == .description else { return text }
        var text: String = text
        if text.utf8.contains(where: { $0 == 0x7F || $0 == 0xC2 }) {
            text.unicodeScalars.removeAll { (0x7F...0x9F).contains($0.value) }
        }
        let limit: Int = field == .name ? CatalogProduct.maxNameLength : CatalogProduct.maxDescriptionLength
        guard text.utf8.count > limit, text.unicodeScalars.count > limit else { return text }
        note(line, "Shortened the \(field.rawValue) to \(limit) characters")
        return String(text.unicodeScalars.prefix(limit - 1)) + "…"
    }

    private mutating func price(in record: ImportRecord) -> Int64? {
        guard !record[.price].isEmpty, let price = cents(record[.price], line: record.line) else { return nil }
        let surcharge: String = record[.surcharge]
        guard !surcharge.isEmpty else { return price }
        return cents(String(surcharge.trimmingPrefix("-")), line: record.line).map {
            surcharge.hasPrefix("-") ? price - $0 : price + $0
        }
    }

    private mutating func cents(_ cell: String, line: Int) -> Int64? {
        do {
            return try parser.cents(cell, isInCents: isInCents)
        } catch {
            // Shop systems calculate with up to six decimals. Three in a spreadsheet may be a misread thousand.
            let decimals: Int = cell.utf8.reversed().prefix { (0x30...0x39).contains($0) }.count
            guard isExport || layout.choices[.price] != nil && decimals > 3,
                let rounded = try? parser.cents(cell, isInCents: isInCents, rounds: true)
            else {
                reject(line, "the price \(cell.excerpt) \(settings.explain(error))")
                return nil
            }
            note(line, "Rounded the price to whole cents")
            return rounded
        }
    }

    private mutating func stock(in record: ImportRecord, of product: CatalogProduct?) -> Int64? {
        let quantity: Int64? = quantity(.stock, in: record)
        if let product, let quantity, let exported = self.quantity(.exportedStock, in: record) {
            if exported != product.available, quantity != product.available {
                noteConflict(in: .stock, isEdited: quantity != exported, line: record.line)
            }
            if quantity == exported { return nil }
        }
        if isSoldOut(record, quantity: quantity) { return 0 }
        guard quantity == nil, product == nil else { return quantity }
        if settings.defaultStock == nil {
            let flag = settings.spelling("default-stock", "N")
            note(record.line, "New products without a quantity start sold out, unless you use \(flag)")
        }
        return settings.defaultStock
    }

    private mutating func quantity(_ field: ImportField, in record: ImportRecord) -> Int64? {
        guard !record[field].isEmpty else { return nil }
        if record[field].first?.isLetter == true {
            let word: Substring = ImportWords.word(record[field])
            if ImportWords.soldOut.contains(word) { return 0 }
            if ImportWords.inStock.contains(word) { return nil }
        }
        do {
            let quantity = try parser.quantity(record[field])
            guard quantity < 0, isExport else { return quantity }
            note(record.line, "Read a negative stock as 0")
            return 0
        } catch {
            reject(record.line, "the \(field.rawValue) \(record[field].excerpt) \(settings.explain(error))")
            return nil
        }
    }

    private mutating func isSoldOut(_ record: ImportRecord, quantity: Int64?) -> Bool {
        guard !record[.inStock].isEmpty else { return false }
        let word: Substring = ImportWords.word(record[.inStock])
        let isSoldOut: Bool = ImportWords.no.contains(word) || ImportWords.soldOut.contains(word)
        let advice: String = "to ignore the column, use \(settings.spelling("column", "in-stock="))"
        if isSoldOut, let quantity, quantity > 0 {
            if isExport {
                note(record.line, "Read the stock of a product that is marked as out of stock as 0")
            } else if layout.choices[.inStock] == nil {
                reject(record.line, "the stock is \(quantity), but in-stock is \(record[.inStock].excerpt); \(advice)")
            }
        } else if !isSoldOut, !ImportWords.listed.contains(word), !ImportWords.inStock.contains(word), Int(word) == nil
        {
            reject(record.line, "in-stock is \(record[.inStock].excerpt), not yes or no; \(advice)")
        }
        return isSoldOut
    }

    /// Returns whether any column takes the product off sale, or nil if none has a value.
    mutating func isWithdrawn(_ record: ImportRecord) -> Bool? {
        var result: Bool?
        for field in [ImportField.status, .published, .orderable, .withdrawn] where !record[field].isEmpty {
            let word: Substring = ImportWords.word(record[field])
            if (field == .withdrawn ? ImportWords.yes : ImportWords.unlisted).contains(word) {
                result = true
            } else if (field == .withdrawn ? ImportWords.no : ImportWords.listed).contains(word) {
                result = result ?? false
            } else {
                reject(
                    record.line,
                    "\(field.rawValue) is \(record[field].excerpt), not \(field == .status ? "active or withdrawn" : "yes or no"); "
                        + "to ignore the column, use \(settings.spelling("column", field.rawValue + "="))")
            }
        }
        return result
    }
}

extension String {
    /// The text with one space for each run of white space, including line breaks and no-break spaces.
    var oneLine: String {
        unicodeScalars.split { !(0x21...0x7E).contains($0.value) && $0.properties.isWhitespace }.map { String($0) }
            .joined(separator: " ")
    }

    /// The text with its accents composed. Normalization is slow, so it runs only if a combining accent is present.
    fileprivate var composed: String { Array(utf8).contains(0xCC) ? precomposedStringWithCanonicalMapping : self }
}
