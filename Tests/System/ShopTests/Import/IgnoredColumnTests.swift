import Testing

@testable import ApusShopImport

/// Reads a product file against `catalog`, with the given `--column` flags.
func productFile(_ text: String, columns: [String] = [], catalog: [CatalogProduct] = []) throws -> ProductFile {
    try ProductFile(text, settings: ImportSettings(columns: columns), catalog: catalog, today: "2026-06-15")
}

extension ProductFile {
    /// The ID, name, price, stock and withdrawal of each change, with `-` for a field that stays as it is.
    var outline: [String] {
        changes.map(\.change).map {
            let stock = $0.stock.map { "\($0.applied(to: 0))" } ?? "-"
            let price = $0.price.map { "\($0)" } ?? "-"
            return "\($0.id)|\($0.name ?? "-")|\(price)|\(stock)" + ($0.isWithdrawn == true ? "|withdrawn" : "")
        }
    }
}

@Suite struct IgnoredColumnTests {
    @Test(arguments: [
        ("Nom;Prix HT;TVA;TTC\nBol;5,00;20%;6,00", "price=4", "600|-"),
        ("Name;Preis;Brutto\nBol;5,00;5,95", "price=3", "595|-"),
        ("Nom;Prix HT;Code TVA\nBol;5,00;N", "price=2", "500|-"),
        ("Name;Preis;MwSt.-Satz\nBol;5,00;19", "price=2", "500|-"),
        ("ordernumber;name;price_EK;price_H;pricegroupActive\nbol;Bol;5;4;0", "price=3", "500|-"),
        ("Nom;Prix HT\nBol;5", "price=2", "500|-"), ("Name;Price (per 100)\nBol;5", "price=2", "500|-"),
        ("Preise zzgl. MwSt.\nName;Preis\nBol;5", "price=2", "500|-"),
        ("name,price,discount\nBol,5,10%", "price=2", "500|-"),
        ("Nom;Prix;Promo\nBol;5;4", "price=2", "500|-"),
        ("Name;Preis;Ab Mai\nBol;5 €;6 €", "price=2", "500|-"),
        ("Name;Price;;Stock\n;net;gross;\nBol;5;6;1", "price=2", "500|1"),
        ("Handle,Title,Option1 Value,Variant Price,Discount\nbol,Bol,,5,1", "price=4", "500|-"),
        ("name,price,Stock Berlin\nBol,5,3", "stock=3", "500|3"),
        ("name,price,quantity,available\nBol,5,3,1", "stock=3", "500|3"),
        ("name,price,stock,reserved\nBol,5,3,1", "stock=3", "500|3"),
        ("name,price,stock,availability\nBol,5,3,Out of stock", "in-stock=", "500|3"),
        ("name,price,stock,stock status\nBol,5,3,Out of stock", "in-stock=", "500|3"),
        ("name,price,for sale\nBol,5,no", "orderable=3", "500|-|withdrawn"),
        ("Name;Preis;Im Shop\nBol;5;nein", "orderable=", "500|-"),
        ("Name;Preis;Gesperrt\nBol;5;x", "withdrawn=3", "500|-|withdrawn"),
        ("name,price,notes\nBol,5,Discontinued", "orderable=3", "500|-|withdrawn"),
    ])
    func `a column that could change the price, the stock or the sale is a question that one flag answers`(
        text: String, flag: String, result: String
    ) throws {
        let error = #expect(throws: ImportError.self) { try productFile(text) }
        #expect(error?.description.contains("--column " + flag) == true, "\(error?.description ?? "")")
        #expect(try productFile(text, columns: [flag]).outline == ["bol|Bol|" + result])
    }

    @Test func `all questions are asked together`() {
        let error = #expect(throws: ImportError.self) { try productFile("name,price,VAT,Qty 1,online\nBol,5,7,3,no") }
        #expect(error?.mistakes.count == 3)
    }

    @Test(arguments: [
        "discount,0", "online,yes", "deleted,0", "min stock,2", "gross weight,1.2", "MSRP price,9", "price type,fixed",
        "stock value,15 €", "tax class,2", "organic,no", "price updated,2026-01-31", "Stock Berlin,3",
    ])
    func `a column that can change nothing is no question`(column: String) throws {
        let cells = column.split(separator: ",")
        #expect(try productFile("name,price,stock,\(cells[0])\nBol,5,3,\(cells[1])").outline == ["bol|Bol|500|3"])
    }

    @Test func `a subtotal is not imported as a product`() throws {
        let text = "name,price,stock\nPin,1,1\nMug,5,3\nCup,4,2\n"
        let error = #expect(throws: ImportError.self) { try productFile(text + "Mugs Total,9,5") }
        #expect(error?.description.contains("line 5: \"Mugs Total\" looks like a total") == true)
        #expect(try productFile(text + "Dim Sum,4,7").changes.count == 4)
    }

    @Test func `a product without a cross in a column of crosses is a question`() {
        let error = #expect(throws: ImportError.self) { try productFile("name,price,active\nA,1,x\nB,2,") }
        #expect(error?.description.contains("line 3: published is empty") == true)
    }
}
