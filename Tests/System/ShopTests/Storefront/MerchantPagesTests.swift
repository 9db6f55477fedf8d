import ApusApp
import ApusSecurity
import ApusTesting
import HTTPTypes
import Testing

@testable import shop

struct MerchantPagesTests {
    private static let login: [String: String] = ["email": "ada@example.org", "password": "correct horse"]

    @Test func `every page sends visitors to the login, and rejects buyers`() async throws {
        try await Shop.test { app in
            _ = try await app.createAccount()
            let buyer: FormClient = FormClient(app)
            try await buyer.submit(LoginPages.path, Self.login)
            for path in ["", "/new-product", "/products/nest-box", "/orders", "/orders.csv", "/orders/1"] {
                let redirect: TestResponse = try await FormClient(app).get("/merchant" + path)
                #expect(redirect.headers[.location]?.hasPrefix(LoginPages.path) == true, "\(path)")
                #expect(try await buyer.get("/merchant" + path).status == 403, "\(path)")
            }
            let csrf = try await buyer.form(at: AccountPages.path).fields["csrf"] ?? ""
            for path in ["/new-product", "/products/nest-box", "/orders/1"] {
                let form = FormClient.Form(action: "/merchant" + path, fields: ["csrf": csrf, "form": "withdraw"])
                #expect(try await buyer.submit(form).text.contains("This page is for merchants"), "\(path)")
            }
        }
    }

    @Test func `a long description survives the end of the session`() async throws {
        try await Shop.test { app in
            _ = try await app.createMerchantAccount()
            let browser = FormClient(app)
            try await browser.submit(LoginPages.path, Self.login)
            let form = try await browser.form(at: MerchantProductPages.path(of: "nest-box"))
            let description = "a\r\n" + String(repeating: "巣", count: 4_990)
            browser.expireSession()
            let login = try FormClient.form(in: await browser.submit(form, ["description": description]))
            #expect(try await browser.submit(login, Self.login).text.contains(description + "</textarea>"))
        }
    }

    @Test func `the merchant finds an order by its pasted number, and chooses whether a refund restocks`() async throws
    {
        try await Shop.test { app in
            let user = try await app.createMerchantAccount()
            var ids: [String] = []
            for quantity in [1, 2, 4, 8] { ids.append(try await app.buyMugs(quantity, as: user)) }
            let browser = FormClient(app)
            try await browser.submit(LoginPages.path, Self.login)
            func search(_ text: String) async throws -> TestResponse {
                try await browser.get(FormFields.url(MerchantOrderList.path, ["buyer": text, "status": "confirmed"]))
            }
            let id = ids[0]
            for pasted in [
                id, "\u{A0}#\(id.lowercased()).\u{200B}", "Re: Your order \(id) was confirmed",
                "https://shop.example/store/orders/\(id)",
                "\(id.prefix(13)) \(id.suffix(13))".replacing("0", with: "O"),
            ] {
                #expect(try await search(pasted).headers[.location] == MerchantOrderPage.path(of: id), "\(pasted)")
            }
            for buyer in ["Ada <ada@example.org>", "mailto:ada@example.org"] {
                #expect(try await search(buyer).text.contains(id), "\(buyer)")
            }
            #expect(try await search("#\(Identifiers.next(at: .system))").text.contains("No orders were found."))
            #expect(try await search("\(id) \(ids[1])").status == 400)

            let form = try await browser.form(at: MerchantOrderPage.path(of: id))
            let unchosen = try await browser.submit(form, ["reason": "Damaged in transit"])
            #expect(unchosen.status == 422 && unchosen.text.contains("value='Damaged in transit'"))
            for restock in ["false", "true"] { try await browser.submit(form, ["restock": restock]) }
            try await browser.submit(MerchantOrderPage.path(of: ids[1]), ["restock": "true"])
            for (id, body) in zip(ids[2...], [#"{"restock": false}"#, "{}"]) {
                #expect(try await app.request(.post, "/admin/orders/\(id)/refund", body: body, as: user).status == 202)
            }
            try await app.settled()
            for (id, restocks) in zip(ids, [false, true, false, true]) {
                let path = MerchantOrderPage.path(of: id)
                #expect(try await browser.get(path).headers[.init("Refresh")!] == nil)
                #expect(try await browser.get(path).text.contains("units \(restocks ? "go" : "do not go") on sale"))
            }
            #expect(try await app.call(CatalogRPC.show, "enamel-mug", as: user).sold == 1 + 4)
            let own = try await app.request(.get, "/orders/\(id)", as: user)
            #expect(try own.decode(OrderAPI.OrderResponse.self).status == .cancelled && !own.text.contains("restock"))
        }
    }

    @Test func `a repeated form counts once, and a stale form undoes nothing`() async throws {
        try await Shop.test { app in
            let user = try await app.createMerchantAccount()
            let browser: FormClient = FormClient(app)
            try await browser.submit(LoginPages.path, Self.login)
            let path: String = MerchantProductPages.path(of: "tea")
            func submit(_ form: FormClient.Form, _ edits: [String: String]) async throws -> Int {
                let tea: [String: String] = ["name": "Tea", "description": "a\r\nb", "price": "2.50", "stock": "5"]
                return try await browser.submit(form, tea.merging(edits) { $1 }).status
            }

            let new: FormClient.Form = try await browser.form(at: MerchantProductPages.newPath)
            #expect(try await [submit(new, [:]), submit(new, [:]), submit(new, ["price": "9"])] == [303, 303, 409])
            let stale: FormClient.Form = try await browser.form(at: path)
            for _ in 0..<2 { #expect(try await submit(stale, ["form": "stock", "key": "a", "stock": "3"]) == 303) }
            let warning: TestResponse = try await browser.submit(
                stale, ["form": "stock", "key": "b", "mode": "set", "shown_stock": "5", "stock": "4"])
            #expect(warning.text.contains("from 5 to 8") && warning.text.contains("value='Tea'"))
            let edits: [[String: String]] = [
                ["price": "3,10 €", "description": ""], ["form": "withdraw"], ["form": "restore"], ["name": "Chai"],
            ]
            for edit in edits { #expect(try await submit(stale, edit) == 303) }

            let product = try await app.call(CatalogRPC.show, "tea", as: user)
            #expect(product == CatalogProduct(id: "tea", name: "Chai", price: Money(310), available: 8))
        }
    }
}
