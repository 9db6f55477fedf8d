import Testing

@testable import ApusShopImport

@Suite struct ShopExportTests {
    private let bowl = CatalogProduct(id: "bowl", name: "Bowl", description: "<b>", price: Money(500), available: 3)

    @Test func `a stock cell of our export changes the stock only if it was edited`() throws {
        let export = CatalogProduct.csvHeader + "\n" + bowl.csvLine
        var soldOut = bowl
        soldOut.available = 0
        func stock(_ text: String, columns: [String] = []) throws -> ProductChange.Stock? {
            let change = try productFile(text, columns: columns, catalog: [soldOut]).changes[0].change
            #expect(change.description == nil)
            return change.stock
        }
        #expect(try stock(export) == nil)
        #expect(try stock(export, columns: ["stock=stock"]) == nil)
        #expect(try stock(export.replacing("\"3\"", with: "3.0", maxReplacements: 1)) == nil)
        #expect(try stock(export.replacing("\"3\"", with: "4", maxReplacements: 1)) == .set(4))
        #expect(try stock("id,stock\nbowl,3") == .set(3))
        #expect(try productFile(export).changes[0].change.stock == .set(3))
        #expect(try stock(export, columns: ["exported-stock="]) == .set(3))
    }

    @Test(arguments: [
        "#N/A,Mug,Tin", "#NV,Mug,Tin", "Err:502,Mug,Tin", "N/A,Mug,Tin", "NULL,Mug,Tin", "m,#REF!,Tin",
        "m,#¡VALOR!,Tin", "m,Mug,#NAME?", "m,Mug,#####",
    ])
    func `a row with a spreadsheet's error is rejected`(cells: String) {
        let error = #expect(throws: ImportError.self) {
            try productFile("sku,name,description,price\n#1,#SALE!,,1\n\(cells),2")
        }
        #expect(error?.mistakes.map { $0.prefix(7) } == ["line 3:"])
    }

    @Test(arguments: [
        ("<ul><li>Oak</li><li>Tin &amp; wax</li></ul>", "Oak\nTin & wax"), ("&lt;p&gt;Oak&lt;/p&gt;", "Oak"),
        ("Fits <XL> & <5 kg", "Fits <XL> & <5 kg"),
    ])
    func `HTML in the description of any file becomes text`(cell: String, text: String) throws {
        #expect(try productFile("name,price,description\nMug,1,\(cell)").changes[0].change.description == text)
    }

    @Test func `a long WooCommerce export has short rows, and lists the products without a price`() throws {
        let header = "ID,Type,SKU,Name,Published,Regular price,Position,Attribute 1 name,Attribute 1 value(s)\n"
        let rows = (1...50).map { "\($0),simple,,Pin \($0),1,\($0 <= 7 ? "" : "2"),0\n" }.joined()
        let text = header + rows + "51,simple,,Cap,1,9,0,Size,S\n"
        let file = try productFile(text)
        #expect(file.changes.count == 44)
        let report = ProductImportReport(file, encoding: "UTF-8", differences: [], applied: false)
        #expect((1...7).allSatisfy { report.text.contains("\"Pin \($0)\", which has no price (line \($0 + 1))") })
        for truncated in [text + "52,simple,,Hat,1,9,0", header + "1,simple,,Hat,1,9"] {
            let error = #expect(throws: ImportError.self) { try productFile(truncated) }
            #expect(error?.description.contains("truncated") == true)
        }
    }

    @Test func `a whole WooCommerce export is read in any language`() throws {
        let header = (0..<39).map { (18...21).contains($0) ? "列 (cm)" : "列" }.joined(separator: ",")
        func row(_ start: String, end: String, stock: String, prices: String, parent: String = "") -> String {
            "\n\(start),0,visible,,,,\(end),taxable,parent,\(stock),2,0,0,,,,,1,,\(prices),,,,,,,\(parent),,,,,,0"
        }
        let text =
            header + row("1,variable,,Cap,0", end: "", stock: "1,", prices: ",")
            + row("2,variation,S,Cap - S,1", end: "", stock: "1,4", prices: "7,9", parent: "id:1")
            + row("3,simple,,Map,1", end: "2026-01-31", stock: "0,", prices: "1,2")
        #expect(try productFile(text).outline == ["s|Cap - S|700|4|withdrawn", "3|Map|200|0"])
    }

    @Test func `irregularities that WooCommerce allows need no flag`() throws {
        let file = try productFile(
            """
            ID,Type,SKU,Name,Description,Regular price,Slug,Meta: _sale_price
            1,simple,A,Cap,#NAME?,1.6667,cap,1
            2,simple,a,Hat\u{9D},\u{81}Wool,2,hat,1
            3,simple,N/A,\(String(repeating: "n", count: 256)),,3,n,1
            4,simple,,Villa,,2000000,villa,1
            """)
        #expect(file.outline == ["1|Cap|167|-", "2|Hat|200|-", "3|\(String(repeating: "n", count: 254))…|300|-"])
        #expect(file.changes.map(\.change.description) == [nil, "Wool", nil])
    }

    @Test func `variants whose IDs would collide get their own, unless they are duplicates`() throws {
        let text = "Handle,Title,Option1 Value,Variant Price\ncap,Cap,S,1\ncap-s,Small cap,Default Title,2\n"
        #expect(try Set(productFile(text).changes.map(\.change.id)).count == 2)
        let known = CatalogProduct(id: "cap-s", name: "Small cap")
        #expect(try productFile(text, catalog: [known]).changes[1].change.id == "cap-s")
        #expect(throws: ImportError.self) { try productFile(text + "cap,,S,3") }
    }

    @Test func `an export may lack the same unused cells in all rows`() throws {
        #expect(try productFile("Handle,Title,Variant Price,Tags\na,A,1\nb,B,2").outline == ["a|A|100|-", "b|B|200|-"])
    }

    private let magento = """
        sku,store_view_code,attribute_set_code,product_type,name,description,product_online,visibility,price,\
        special_price,special_price_to_date,msrp_price,msrp_display_actual_price_type,qty,out_of_stock_qty,is_in_stock,\
        configurable_variations
        mug,,Default,simple,Mug&trade;,<li>Tin</li>,1,Catalog,12.000000,9.000000,12/31/26,15,Use config,5.0000,1,1,
        mug,de,Default,simple,Becher,,,,,,,,,,,,
        cup,,Default,simple,Cup,,2,Catalog,4,3,1/2/26,,Use config,5,1,0,
        cap-s,,Default,simple,Cap S,,1,Not Visible Individually,7,,,,,1,1,1,
        hat-s,,Default,simple,Hat S,,1,Not Visible Individually,7,,,,,1,1,1,
        cap,,Default,configurable,Cap,,1,Catalog,7,,,,,0,1,1,"sku=cap-s,size=S|sku=cap-m,size=M"
        hat,,Default,configurable,Hat,,2,Catalog,7,,,,,0,1,1,"sku=hat-s,size=S"

        """

    @Test func `a Magento 2 export needs no flag`() throws {
        let file = try productFile(magento)
        #expect(
            file.outline == [
                "mug|Mug™|900|5", "cup|Cup|400|0|withdrawn", "cap-s|Cap S|700|1", "hat-s|Hat S|700|1|withdrawn",
            ])
        #expect(file.changes[0].change.description == "Tin")
        #expect(try productFile("sku,name,price,product_online\nm,M,1,2").outline == ["m|M|100|-|withdrawn"])
    }

    @Test(arguments: [
        ("cup,de,Default,simple,,,,,5,,,,,,,,", "store="),
        ("pin,,Default,simple,Pin,,1,,2,1,1/12/26,,,,,,", "sale-price="),
    ])
    func `a store view's own price and an ambiguous end of a sale are questions`(row: String, flag: String) throws {
        let error = #expect(throws: ImportError.self) { try productFile(magento + row) }
        #expect(error?.mistakes.count == 1 && error?.description.contains("--column " + flag) == true)
        #expect(try productFile(magento + row, columns: [flag]).outline.contains("cup|Cup|400|0|withdrawn"))
    }

    @Test(arguments: [
        """
        sku,_store,_attribute_set,_type,_category,name,price,status,visibility,qty,_super_products_sku
        cap-s,,Default,simple,Hats,Cap - S,9.0000,1,1,4.0000,
        ,,,,Sale,,,,,,
        cap-l,,Default,simple,Hats,Cap - L,9.5000,2,1,0.0000,
        cap,,Default,configurable,Hats,Cap,9.0000,1,4,0.0000,cap-l
        ,,,,,,,,,,cap-s
        """,
        """
        handleId,fieldType,name,sku,price,surcharge,visible,discountMode,discountValue,inventory,productOptionDescription1
        cap,Product,Cap,,9.5,,true,PERCENT,0.0,InStock,S;L
        cap,Variant,,,,-0.5,true,,,4,S
        cap,Variant,,,,,false,,,OutOfStock,L
        """,
        """
        Item,ID,Name,Type,SKU,Options,Inventory Tracking,Current Stock,Price,Retail Price,Sale Price,Is Visible
        Product,cap,Cap,physical,C,,variant,0,9.5,20,0,TRUE
        Variant,1,,,C1,Type=Rectangle|Name=Size|Value=S,,4,10,,9,
        Variant,2,,,C2,Type=Swatch|Name=Size|Value=L[#fff],,0,,,,FALSE
        Image,3,,,,,,,,,,
        """,
        """
        Item Type,Product ID,Product Name,Product Type,Product Code/SKU,Price,Sale Price,Allow Purchases?,Current Stock Level
        Product,cap,Cap,P,C,9.50,0.00,Y,0
          SKU,1,[RB]Size=S,,C1,9.00,,,4
          SKU,2,[CS]Size=L:#fff,,C2,,,N,0
        """,
        """
        Token,Item Name,Variation Name,SKU,Price,Archived,Stock
        T1,Cap,S,cap-s,9.00,N,4
        T2,Cap,L,cap-l,9.50,Y,0
        T3,Tip,Regular,,variable,N,
        """,
    ])
    func `each variant in the export of another system is a product`(text: String) throws {
        #expect(try productFile(text).outline == ["cap-s|Cap - S|900|4", "cap-l|Cap - L|950|0|withdrawn"])
    }

    @Test func `a Squarespace sale price applies only while it is switched on`() throws {
        let text = """
            Product ID [Non Editable],Variant ID [Non Editable],Product Page,Title,SKU,Option Value 1,Price,Sale Price,On Sale,Stock,Visible
            cap,1,shop,Cap,C,S,10,9,Yes,4,No
            ,2,,,C,L,10,9,No,Unlimited,
            """
        #expect(try productFile(text).outline == ["cap-s|Cap - S|900|4|withdrawn", "cap-l|Cap - L|1000|-|withdrawn"])
    }

    @Test func `one flag takes PrestaShop's prices without tax and discounts`() throws {
        let text = """
            Product ID;Active (0/1);Name *;Price tax excluded;Tax rules ID;On sale (0/1);Discount percent;Quantity;\
            Minimal quantity;Unit price;Available for order (0 = No, 1 = Yes)
            1;1;Mug;8.264463;1;0;5;3;1;2;0
            """
        let error = #expect(throws: ImportError.self) { try productFile(text) }
        #expect(error?.mistakes.count == 1 && error?.description.contains("--column price=4") == true)
        #expect(try productFile(text, columns: ["price=4"]).outline == ["1|Mug|826|3|withdrawn"])
    }
}
