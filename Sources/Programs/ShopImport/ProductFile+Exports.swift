import ApusSecurity

// The shop has no variants, so each variant in another system's export becomes a product.
extension ProductFile {
    /// Shopify describes a product in the first row of its handle. Further rows add variants or images.
    ///
    /// The ID is the handle with the option values, because Shopify's SKUs are optional and need not be unique.
    mutating func shopifyProducts(in records: [ImportRecord]) -> [ImportRecord] {
        let parents = Dictionary(records.map { ($0[.handle], $0) }) {
            $0[.name].isEmpty && !$1[.name].isEmpty ? $1 : $0
        }
        var products: [ImportRecord] = []
        for var record in records {
            var options = record.options
            if !record[.handle].isEmpty, let parent = parents[record[.handle]], parent.line != record.line {
                if options.isEmpty, record[.price].isEmpty, record[.stock].isEmpty {
                    note(record.line, "Skipped a row that only adds an image")
                    continue
                }
                record.inherit([.name, .description, .status, .published], from: parent)
            }
            options.removeAll { $0 == "Default Title" }
            if record.code.isEmpty, !record[.handle].isEmpty {
                record[.id] = ([record[.handle]] + options).joined(separator: "-")
            }
            if !options.isEmpty, !record[.name].isEmpty { record[.name] += " - " + options.joined(separator: " / ") }
            dropUntrackedStock(of: &record)
            products.append(record)
        }
        return distinguished(products)
    }

    /// A variation in WooCommerce refers to its variable product by SKU or as `id:12`.
    mutating func wooCommerceProducts(in records: [ImportRecord]) -> [ImportRecord] {
        var parents: [String: ImportRecord] = [:]
        for record in records where record[.type].lowercased().hasPrefix("variable") {
            parents["id:" + record[.id]] = record
            if !record[.sku].isEmpty { parents[record[.sku]] = record }
        }
        var products: [ImportRecord] = []
        for var record in records {
            if let type = ["variable", "grouped", "external"].first(where: record[.type].lowercased().hasPrefix) {
                note(record.line, "Skipped a product of the type \(type), which cannot be ordered itself")
                continue
            }
            if let parent = parents[record[.parent]] {
                record.inherit([.name, .description, .summary], from: parent)
                // WooCommerce omits the attributes from the name if there are many.
                if !record.options.isEmpty, !parent[.name].isEmpty, record[.name] == parent[.name] {
                    record[.name] = parent[.name] + " - " + record.options.joined(separator: ", ")
                }
                if isWithdrawn(parent) == true { record[.published] = "0" }
                if record[.sku] == parent[.sku] { record[.sku] = "" }
            }
            if record[.stock] == "parent" { record[.stock] = "" }
            products.append(record)
        }
        return distinguished(products)
    }

    /// Gives other IDs to products that would share one. SKUs need not be unique, and two handles with their options
    /// may differ only in what our IDs leave out, as "cap" in size S and "cap-s" do.
    private mutating func distinguished(_ products: [ImportRecord]) -> [ImportRecord] {
        let ids: [String?] = products.map { ProductID.derived(from: $0.code.isEmpty ? $0[.name] : $0.code) }
        let counts: [String?: Int] = Dictionary(ids.map { ($0, 1) }, uniquingKeysWith: +)
        return zip(products, ids).map { product, id in
            var product: ImportRecord = product
            guard counts[id] != 1 else { return product }
            if layout.format != .wooCommerce {
                // The product that has the ID already keeps it.
                guard layout.columns[.id] == nil, product[.sku].isEmpty, !product[.id].isEmpty,
                    id.flatMap({ catalog[$0] })?.name != product[.name]
                else { return product }
                let digest: String = Secrets.digest(([product[.handle]] + product.options).joined(separator: "\n"))
                let letters: String = digest.filter { $0.isLetter || $0.isNumber }
                product[.id] += "-\(letters.prefix(6))"
            } else if !product[.sku].isEmpty, !product[.id].isEmpty {
                note(product.line, "Used WooCommerce's ID, because the SKU is not unique")
                product[.sku] = ""
            } else if product.code.isEmpty, !product[.parent].isEmpty {
                product[.id] = ([product[.parent]] + product.options).joined(separator: "-")
            }
            return product
        }
    }

    /// BigCommerce and Wix list the variants below their product. In Squarespace the product is also the first
    /// variant, and in Square each row is complete. The ID is the product's with the option values, as for Shopify.
    mutating func variantProducts(in records: [ImportRecord]) -> [ImportRecord] {
        let hasParentRows: Bool = layout.format == .bigCommerce || layout.format == .wix
        var products: [ImportRecord] = []
        var parents: [String: ImportRecord] = [:]
        var latest: ImportRecord?
        var replaced: Set<Int> = []
        for var record in records {
            let type: String = record[.type].lowercased()
            if ["image", "video", "media", "rule"].contains(type) {
                skipAddition(record)
                continue
            }
            let isVariant: Bool = hasParentRows ? type == "variant" || type == "sku" : record[.name].isEmpty
            let options: [String] = isVariant || !hasParentRows ? options(of: record) : []
            if !isVariant {
                latest = record
                parents[record[.handle]] = record
            } else if let parent = layout.format == .wix ? parents[record[.handle]] : latest {
                if hasParentRows, replaced.insert(parent.line).inserted {
                    note(parent.line, "Skipped a product whose variants are imported instead")
                }
                if record[.price].isEmpty { record.inherit([.price, .salePrice], from: parent) }
                record.inherit([.description, .published, .orderable, .tracker], from: parent)
                if isWithdrawn(parent) == true { record[.published] = "0" }
                record[.name] = parent[.name]
                record[.handle] = parent[.handle]
            } else {
                reject(record.line, "the variant has no product above it; restore the order of the export")
                continue
            }
            if record.code.isEmpty, !record[.handle].isEmpty {
                record[.id] = ([record[.handle]] + options).joined(separator: "-")
            }
            if !options.isEmpty { record[.name] += " - " + options.joined(separator: " / ") }
            if record[.price] == "variable" { record[.price] = "" }
            // These systems write 0 where there is no sale price.
            if !record[.salePrice].contains(where: { $0.isNumber && $0 != "0" }) { record[.salePrice] = "" }
            dropUntrackedStock(of: &record)
            products.append(record)
        }
        return distinguished(products.filter { !replaced.contains($0.line) })
    }

    /// Skips an image, or one of BigCommerce's rules, which can change the price of variants or withdraw them.
    private mutating func skipAddition(_ record: ImportRecord) {
        let isRule: Bool = record[.type].lowercased() == "rule"
        guard isRule, layout.choices[.price] == nil, let price = layout.columns[.price],
            !record[.price].isEmpty || isWithdrawn(record) == true
        else { return note(record.line, "Skipped a row that only adds \(isRule ? "a rule" : "an image or a video")") }
        reject(
            record.line,
            "the rule changes the price or the sale of variants; to import without rules and sale prices, use "
                + settings.spelling("column", "price=\(price + 1)"))
    }

    private func options(of record: ImportRecord) -> [String] {
        guard layout.format == .bigCommerce else {
            return record.options.filter { layout.format != .square || $0 != "Regular" }
        }
        // BigCommerce writes `Type=Swatch|Name=Color|Value=Red[#f00]Type=…`, and formerly `[CS]Color=Red:#f00,[RB]…`.
        guard record[.option1].isEmpty else {
            return record[.option1].split(separator: "Type=").compactMap { option in
                option.firstRange(of: "Value=").map {
                    String(option[$0.upperBound...].prefix { $0 != "[" && $0 != "|" })
                }
            }
        }
        return record[.name].split(separator: ",[").map {
            String($0.drop { $0 != "=" }.dropFirst().prefix { $0 != ":" })
        }
        .filter { !$0.isEmpty }
    }

    /// Without a tracker, a quantity of 0 or less does not mean that the product is sold out.
    private func dropUntrackedStock(of record: inout ImportRecord) {
        if layout.columns[.tracker] != nil, ["", "none"].contains(record[.tracker]), Double(record[.stock]) ?? 1 <= 0 {
            record[.stock] = ""
        }
    }

    /// Replaces the price with the sale price if that is lower and the sale is on today.
    mutating func applyingSale(to record: ImportRecord, today: String) -> ImportRecord {
        guard !record[.salePrice].isEmpty, !ImportWords.no.contains(ImportWords.word(record[.onSale])) else {
            return record
        }
        if let sale = try? parser.cents(record[.salePrice], rounds: true),
            let regular = try? parser.cents(record[.price], rounds: true), sale >= regular
        {
            return record
        }
        let flag: String = settings.spelling("column", "sale-price=")
        var unclear: String?
        for field in [ImportField.saleStart, .saleEnd] where !record[field].isEmpty {
            let isOn = Set(SaleDate.readings(of: record[field]).map { field == .saleStart ? $0 <= today : today <= $0 })
            if isOn == [false] { return record }
            if isOn != [true] { unclear = record[field] }
        }
        if let unclear {
            reject(
                record.line,
                "the date \(unclear.excerpt) of the sale is unclear; write it as YYYY-MM-DD, or ignore sales with \(flag)"
            )
        }
        note(record.line, "Used the sale price; \(flag) ignores it")
        var record: ImportRecord = record
        record[.price] = record[.salePrice]
        return record
    }
}
