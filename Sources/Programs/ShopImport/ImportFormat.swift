import ApusCSV

enum ImportFormat: String {
    case spreadsheet
    case shopify = "Shopify export"
    case wooCommerce = "WooCommerce export"
    case magento = "Magento export"
    case prestaShop = "PrestaShop file"
    case bigCommerce = "BigCommerce export"
    case wix = "Wix export"
    case squarespace = "Squarespace export"
    case square = "Square export"

    init(headings: [ImportHeading], rows: ArraySlice<CSVTable.Row>) {
        func has(_ field: ImportField) -> Bool { headings.contains { $0.meaning?.field == field } }
        func hasAny(_ keys: String...) -> Bool { headings.contains { keys.contains($0.key) } }
        // Shopify has "Title". Beside "Name" and an ID, a handle is a part of the product.
        let hasOwnIDs: Bool = (has(.id) || has(.sku)) && hasAny("name")
        if has(.sku), hasAny("attributeset", "attributesetcode", "storeviewcode", "productonline") {
            self = .magento
        } else if hasAny("taxrulesid", "taxruleid") {
            self = .prestaShop
        } else if hasAny("productcodesku") || hasAny("item") && hasAny("inventorytracking") {
            self = .bigCommerce
        } else if hasAny("fieldtype"), hasAny("handle", "handleid") {
            self = .wix
        } else if hasAny("variantid"), hasAny("productpage") {
            self = .squarespace
        } else if hasAny("token"), hasAny("variationname") {
            self = .square
        } else if has(.handle), !hasOwnIDs {
            self = .shopify
        } else {
            let hasTypes: Bool = headings.indices.contains { column in
                headings[column].meaning?.field == .type && rows.contains { Self.isWooCommerceType($0[column]) }
            }
            self = hasTypes || hasAny("regularprice") ? .wooCommerce : .spreadsheet
        }
    }

    static func isWooCommerceType(_ cell: String) -> Bool {
        ["simple", "variable", "variation"].contains(cell.prefix { $0 != "," })
    }

    /// The headings that have a meaning of their own in this format, and win over the usual ones.
    private var ownHeadings: [ImportField: String] {
        switch self {
        case .spreadsheet, .shopify: [:]
        case .prestaShop: [.visibility: "visibility"]
        case .wooCommerce: [.inStock: "instock", .visibility: "visibility visibilityincatalog catalogvisibility"]
        case .magento:
            [
                .name: "name", .price: "price", .stock: "qty", .salePrice: "specialprice",
                .saleStart: "specialfromdate specialpricefromdate", .saleEnd: "specialtodate specialpricetodate",
                .visibility: "visibility", .store: "store storeviewcode",
                .variants: "configurablevariations superproductssku", .members: "associatedskus associatedsku",
            ]
        case .bigCommerce:
            [
                .handle: "id productid", .type: "item itemtype", .sku: "productcodesku", .option1: "options",
                .stock: "currentstock currentstocklevel", .tracker: "inventorytracking trackinventory",
            ]
        case .wix: [.handle: "handleid", .type: "fieldtype", .description: "plaindescription", .surcharge: "surcharge"]
        case .squarespace: [.handle: "productid", .onSale: "onsale"]
        case .square: [.handle: "token", .option1: "variationname", .published: "squareonlineitemvisibility"]
        }
    }

    /// Returns whether a heading of this format only seems to concern the price, the stock or the sale.
    private func isIrrelevant(_ heading: ImportHeading, text: String) -> Bool {
        switch self {
        // Prices in other markets, and prices per litre.
        case .shopify:
            text.contains(" / ") || heading.key.hasPrefix("unitprice") || heading.words.contains("metafields")
        // The custom fields of plugins, and their prices per litre.
        case .wooCommerce:
            text.hasPrefix("_") || text.contains(":") && heading.meaning == nil || heading.key == "onsale"
                || heading.key.hasPrefix("unitprice")
        case .prestaShop: ["unitprice", "showprice", "onsale", "outofstock"].contains(heading.key)
        case .bigCommerce: ["retailprice", "calculatedprice"].contains(heading.key)
        case .spreadsheet, .magento, .wix, .squarespace, .square: false
        }
    }

    func interpret(_ headings: inout [ImportHeading], of header: CSVTable.Row) {
        let own: [ImportField: Set<Substring>] = ownHeadings.mapValues(ImportWords.set)
        // Plugins for WooCommerce add the price that results from these two.
        let hasResult: Bool =
            self == .wooCommerce && headings.contains { $0.key == "regularprice" }
            && headings.contains { $0.meaning?.field == .salePrice }
        for column in headings.indices {
            let key: String = headings[column].key
            if let field = ImportField.allCases.first(where: { own[$0]?.contains(key[...]) == true }) {
                headings[column].meaning = (field, ImportHeading.certain)
            } else if isIrrelevant(headings[column], text: header[column]) || hasResult && key == "price" {
                headings[column].meaning = nil
                headings[column].isIrrelevant = true
            }
        }
    }
}
