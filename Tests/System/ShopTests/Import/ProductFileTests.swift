import Testing

@testable import ApusShopImport

@Suite struct ProductFileTests {
    private func read(_ text: String, _ settings: ImportSettings = ImportSettings()) throws -> [ProductChange] {
        try ProductFile(text, settings: settings, catalog: [], today: "2026-06-15").changes.map(\.change)
    }

    @Test(arguments: [
        "id,name,price,stock\nsofa,Sofa,1234.50,1200,\nmug,Mug,12,5",
        "sep=;\r\nPreisliste, Mai;;;\r\n\r\nArt.-Nr.;Bezeichnung;Preis in €;Bestand\r\nSOFA;Sofa;1.234,50 €;1.200\r\nMUG;Mug;12,-;5 Stk.\r\nSumme;;1.246,50;1.205\r\n",
        "Quantité\tPrix TTC (EUR)\tDésignation\t\r1\u{A0}200\t1\u{202F}234,5\tSofa\t\r5\t１２\tMug\t\r",
        "```csv\nNAME|PRICE|QTY|Cost price\n|EUR|-|\nSofa|EUR 1'234.50|1,200|3\nMug|11.999999999998|5.0|4\n```",
        "name, price, stock\nSofa, \"1,234.50\", 1.200E+03\nname,price,stock\nMug, 1.200E+01, 5\n",
        "name,price_cents,stock\nSofa,123450,1200\nMug,1200,5\n",
        "Prices in cents\nname,price,stock\nSofa,123450,1200\nMug,1200,5\nErgebnis,124650,1205\nTotal général (2),1,1",
        "Tax code,VAT ID,Name,Price incl. VAT,Net quantity,Stock,Tax status\nA,7,Sofa,1234.50,3,1200,none\nA,7,Mug,12,3,5,none",
        "id,name,handle,price,stock\nsofa,Sofa,Oak,1234.50,1200\nmug,Mug,Tin,12,5",
    ])
    func `the forms of a file give the same products`(text: String) throws {
        #expect(
            try read(text) == [
                ProductChange(id: "sofa", name: "Sofa", price: 123_450, stock: .set(1200)),
                ProductChange(id: "mug", name: "Mug", price: 1200, stock: .set(5)),
            ])
    }

    @Test(arguments: [
        ("", "the file is empty"), ("name,price\n", "line 1: no product"), ("Mug,12\n", "line 1: found no header"),
        ("name;price\nMug;1,234", "--decimal comma"), ("name;price\nA;1,5\nB;1.5\nC;1.200", "line 4: the price"),
        ("name,price\nMug,$12", "--ignore-currency"), ("name,price_usd\nMug,12", "line 1: the price is in \"USD\""),
        ("Prices in GBP\nname,price\nMug,12", "GBP"), ("name,price,currency\nMug,12,CHF", "line 2: the price is in"),
        ("name,price,sale price\nMug,12,10", "--column price=2"), ("name,price\nMug,12€50", "not a number"),
        ("name,price\nMug,12k", "not a number"), ("name,price\nMug,12-", "not a number"),
        ("name,price\nMug,1e400", "too large"), ("name,price\nMug,0.125", "fractions of a cent"),
        ("name,price,stock\nMug,12,50,3", "line 2: the row has more"), ("name,price,stock\nMug,12,50,", "has more"),
        ("name,price,stock\nMug,12,3\nCup,1", "truncated"), ("name,price\n\"Mug,1\n\"Cup\",2", "line 2: text follows"),
        ("sku,name,price\n1.2E+12,Mug,1", "rounded the ID"), ("id,name,price\nA 1,A,1\na-1,B,2", "line 2 also has"),
        ("name,price\nMug,12\n\nname,price,stock\nCup,3,5", "line 4: this header differs"),
        ("All amounts in USD\nname,price\nMug,12", "USD"),
        ("id,stock\nmug,3", "needs a price"), ("name,price,status\nMug,1,soon", "--column status="),
        (
            "name,price\n\"A\nB\",x\nC,-1",
            "line 2: the price \"x\" is not a number\n  line 4: the price \"-1\" is negative"
        ),
    ])
    func `mistakes and ambiguities are named`(text: String, cause: String) {
        let error = #expect(throws: ImportError.self) { try read(text) }
        #expect(error?.description.contains(cause) == true)
    }

    @Test func `a dash beside the currency is a price of 0, as in the accounting format`() throws {
        #expect(try read("name;price\nA; €-   \nB; -   € \nC;EUR -").map(\.price) == [0, 0, 0])
        for price in ["-", "-5€", "€--", "$-"] {
            #expect(throws: ImportError.self) { try read("name;price\nA;1\nB;\(price)") }
        }
    }

    @Test func `settings resolve ambiguities`() throws {
        let settings = ImportSettings(
            decimalMark: .point, ignoresCurrency: true, columns: ["name=Thing", "price=3", "stock="], defaultStock: 7)
        #expect(
            try read("Thing;Price;Price;Stock\nMug;1;$1,234;many", settings) == [
                ProductChange(id: "mug", name: "Mug", price: 123_400, stock: .set(7))
            ])
    }

    @Test func `SKUs keep their plus sign, also beside an empty ID column`() throws {
        #expect(try read("ID,SKU,Name,Price\n,S24,Case,1\n,S24+,Large case,2").map(\.id) == ["s24", "s24-plus"])
    }

    @Test func `WooCommerce variations with the name of their parent get their attributes`() throws {
        let text =
            "ID,Type,Name,Regular price,Parent,Attribute 1 value(s)\n1,variable,Cap,,,S\n2,variation,Cap,9,id:1,S"
        #expect(try read(text).map(\.name) == ["Cap - S"])
    }

    @Test(arguments: [
        """
        ID,Type,SKU,"GTIN, UPC, EAN, or ISBN",Name,Published,Is featured?,Visibility in catalog,Short description,Description,\
        Date sale price starts,Date sale price ends,Tax status,Tax class,In stock?,Stock,Low stock amount,Backorders allowed?,\
        Sold individually?,Weight (kg),Length (in),Allow customer reviews?,Purchase note,Sale price,Regular price,Categories,Tags,\
        Shipping class,Images,Download limit,Parent,Grouped products,Upsells,Cross-sells,External URL,Button text,Position,Brands,\
        Attribute 1 name,Attribute 1 value(s),Attribute 1 visible,Attribute 1 global,Meta: _price,Download 1 ID,Download 1 name
        7,simple,mug,4006381333931,Mug,1,0,visible,Tin,Holds tea,,,taxable,reduced-rate,1,5,2,0,0,.3,4,1,Thanks,,12,Home,tea,\
        small,a.png,1,,,,,,Buy,0,Acme,Color,Red,1,1,11,f1,Manual
        """,
        """
        Title,URL handle,Description,Vendor,Product category,Type,Tags,Published on online store,Status,SKU,Barcode,Option1 name,\
        Option1 value,Option1 Linked To,Price,Compare-at price,Cost per item,Charge tax,Tax code,Unit price total measure,\
        Inventory tracker,Inventory quantity,Continue selling when out of stock,Weight value (grams),Requires shipping,\
        Fulfillment service,Product image URL,Image position,Image alt text,Gift card,SEO title,SEO description,\
        Google Shopping / Condition,Included / Germany,Price / Germany
        Mug,mug,<p>Holds tea</p>,Acme,Home,Cups,tea,TRUE,Active,M-1,4006381333931,Title,Default Title,,12.00,15.00,4.00,TRUE,P01,1,\
        shopify,5,DENY,300,TRUE,manual,a.png,1,A mug,FALSE,Best mug,Buy it,new,TRUE,13.00
        """,
    ])
    func `the other columns of a whole export are ignored`(text: String) throws {
        #expect(
            try read(text) == [
                ProductChange(
                    id: "mug", name: "Mug", description: "Holds tea", price: 1200, stock: .set(5), isWithdrawn: false)
            ])
    }

    @Test func `names in other scripts get distinct IDs`() throws {
        #expect(try Set(read("name,price\n茶碗 1,1\n湯呑 1,2\nЧашка,3").map(\.id)).count == 3)
    }

    @Test(arguments: [
        "Handle,Title,Body (HTML),Published,Option1 Value,Variant SKU,Variant Inventory Tracker,Variant Inventory Qty,Variant Price,Variant Compare At Price,Image Src,Status",
        "URL handle,Title,Description,Published on online store,Option1 value,SKU,Inventory tracker,Inventory quantity,Price,Price / International,Product image URL,Status",
    ])
    func `each Shopify variant is a product`(header: String) throws {
        let rows = """

            cap,Cap,<style>p{}</style><p>Wool &amp; <b>cr&ecirc;pe</b></p><p>1 < 2&#33;</p>,TRUE,S,'01,shopify,4,9.00,12.00,a.png,active
            cap,,,,L,'02,shopify,'-2,9.50,,,
            cap,,,,,,,,,,b.png,
            map,Map,,TRUE,Default Title,,,0,0.00,,,draft
            """
        let text = "Wool & crêpe\n1 < 2!"
        #expect(
            try read(header + rows) == [
                ProductChange(
                    id: "cap-s", name: "Cap - S", description: text, price: 900, stock: .set(4), isWithdrawn: false),
                ProductChange(
                    id: "cap-l", name: "Cap - L", description: text, price: 950, stock: .set(0), isWithdrawn: false),
                ProductChange(id: "map", name: "Map", price: 0, isWithdrawn: true),
            ])
        #expect(try read(header + rows, ImportSettings(columns: ["id=6"])).map(\.id) == ["01", "02", "map"])
    }

    @Test(arguments: [
        "ID,Type,SKU,Name,Published,Description,Date sale price ends,In stock?,Stock,Sale price,Regular price,Parent",
        "ID,Typ,Artikelnummer,Name,Veröffentlicht,Beschreibung,\"Datum, an dem Angebotspreis endet\",Vorrätig?,Lager,Angebotspreis,Regulärer Preis,Übergeordnetes Produkt",
    ])
    func `each WooCommerce product that can be ordered is imported`(header: String) throws {
        let rows = #"""

            1,variable,,Cap,'-1,Warm\nSoft,,1,,,,
            2,variation,CAP-S,Cap - S,1,,,1,3,"7,5",9,id:1
            3,"simple, virtual",,Map &amp; key,1,,2026-01-31 23:59:59,0,,1,2,
            4,grouped,SET,Set,1,,,1,,,,
            5,external,EXT,Flag,1,,,1,,,5,
            """#
        #expect(
            try read(header + rows) == [
                ProductChange(
                    id: "cap-s", name: "Cap - S", description: "Warm\nSoft", price: 750, stock: .set(3),
                    isWithdrawn: true),
                ProductChange(id: "3", name: "Map & key", price: 200, stock: .set(0), isWithdrawn: false),
            ])
    }
}
