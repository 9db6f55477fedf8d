import ApusText

extension ProductChange {
    /// Returns the changes with normalized text, after the checks that need no database.
    public static func validated(_ changes: [ProductChange]) throws -> [ProductChange] {
        var seen: Set<String> = []
        return try changes.enumerated().map { index, given in
            func check(_ isValid: Bool, _ field: String, _ detail: @autoclosure () -> String) throws {
                if !isValid { throw ProductChangeError(index: index, field: field, detail: detail()) }
            }
            func checkLength(of text: String?, _ field: String, upTo limit: Int) throws {
                try check((text?.unicodeScalars.count ?? 0) <= limit, field, "must have at most \(limit) characters")
            }
            var change = given
            change.name = given.name?.trimmed
            change.description = given.description.map {
                ($0.utf8.contains(0x0D) ? String($0.map { $0.isNewline ? "\n" : $0 }) : $0).trimmed
            }
            try check(!change.id.isEmpty, "id", "must not be empty")
            try checkLength(of: change.id, "id", upTo: ProductID.maxLength)
            try check(!change.id.hasPrefix("."), "id", "must not begin with a dot")
            try check(
                ProductID.isValid(change.id), "id",
                "must have only letters (a to z), digits, hyphens, underscores and dots")
            try check(change.id != "import", "id", "must not be “import”, which is the name of a route")
            try check(seen.insert(change.id).inserted, "id", "must not occur twice")
            try check(change.name != "", "name", "must not be empty")
            try checkLength(of: change.name, "name", upTo: CatalogProduct.maxNameLength)
            try check(
                isPrintable(change.name), "name", "must not contain line breaks, tabs or other control characters")
            try checkLength(of: change.description, "description", upTo: CatalogProduct.maxDescriptionLength)
            try check(
                isPrintable(change.description, allowing: [0x09, 0x0A]), "description",
                "must not contain control characters")
            try check(
                (0...CatalogProduct.maxPrice).contains(change.price ?? 0), "price",
                "must be 0 to \(Money(CatalogProduct.maxPrice).text(in: Money.currency))")
            let limit = CatalogProduct.maxStock
            switch change.stock {
            case .set(let units): try check((0...limit).contains(units), "stock", "must be 0 to \(limit)")
            case .add(let units): try check(units.magnitude <= limit, "stock", "must change by at most \(limit)")
            case nil: break
            }
            return change
        }
    }

    /// Returns the product after this validated change, which is at `index` in its list.
    public func applied(to before: CatalogProduct?, index: Int) throws -> CatalogProduct {
        if before == nil, name == nil || price == nil {
            throw ProductChangeError(
                index: index, field: name == nil ? "name" : "price", detail: "is required for a new product")
        }
        var product = before ?? CatalogProduct(id: id)
        if let name { product.name = name }
        if let description { product.description = description }
        if let price { product.price = Money(price) }
        if let isWithdrawn { product.isWithdrawn = isWithdrawn }
        if let units = stock?.applied(to: product.available) {
            // Returned units can take the stock above the limit, and it must still be possible to lower it.
            guard units >= 0, units <= max(CatalogProduct.maxStock, product.available) else {
                throw ProductChangeError(
                    index: index, field: "stock",
                    detail: "would become \(units), but must be 0 to \(CatalogProduct.maxStock)")
            }
            product.available = units
        }
        return product
    }

    private static func isPrintable(_ text: String?, allowing controls: [UInt32] = []) -> Bool {
        guard let scalars = text?.unicodeScalars else { return true }
        return scalars.allSatisfy { $0.value < 0x20 ? controls.contains($0.value) : $0.value < 0x7F || $0.value > 0x9F }
    }
}

extension ProductChange.Stock {
    /// Whether the change is exact only while no other partition has available units.
    public var needsAllUnits: Bool { if case .add(0...) = self { false } else { true } }

    public func applied(to available: Int64) -> Int64 {
        switch self {
        case .set(let units): units
        case .add(let units): available + units
        }
    }

    /// Returns the one change that has the effect of `earlier` followed by this one.
    public func following(_ earlier: Self?) -> Self {
        switch (earlier, self) {
        case (.set(let first)?, .add(let second)): .set(first + second)
        case (.add(let first)?, .add(let second)): .add(first + second)
        default: self
        }
    }
}
