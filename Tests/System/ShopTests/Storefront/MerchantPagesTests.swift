import ApusApp
import ApusSecurity
import TestSupport
import Testing

@testable import shop

struct MerchantPagesTests {
    private static let parts: [ShopPart] = [.user, .auth, .inventory, .cart, .dashboard]
    private static let login: [String: String] = ["email": "ada@example.org", "password": ServiceBench.password]

    @Test func `every page sends visitors to the login, and rejects buyers`() async throws {
        try await ServiceBench.run(Self.parts) { bench in
            _ = try await bench.newUser()
            let buyer: FormClient = try FormClient(bench)
            try await buyer.submit(LoginPages.path, Self.login)
            for path in ["", "/new-product", "/products/nest-box", "/orders", "/orders.csv", "/orders/1"] {
                let redirect: RawResponse = try await FormClient(bench).get("/merchant" + path)
                #expect(redirect.header("location")?.hasPrefix(LoginPages.path) == true, "\(path)")
                #expect(try await buyer.get("/merchant" + path).status == 403, "\(path)")
            }
        }
    }

    @Test func `a long description survives the end of the session`() async throws {
        try await ServiceBench.run(Self.parts) { bench in
            _ = try await bench.newMerchant()
            let browser = try FormClient(bench)
            try await browser.submit(LoginPages.path, Self.login)
            let form = try await browser.form(at: MerchantProductPages.path(of: "nest-box"))
            let description = "a\r\n" + String(repeating: "巣", count: 4_990)
            browser.expireSession()
            let login = try FormClient.form(in: await browser.submit(form, ["description": description]))
            #expect(try await browser.submit(login, Self.login).bodyText.contains(description + "</textarea>"))
        }
    }

    @Test func `the merchant finds an order by its pasted number, and chooses whether a refund restocks`() async throws
    {
        try await ServiceBench.run(Self.parts + [.payment, .order]) { bench in
            let token = try await bench.newMerchant()
            var ids: [String] = []
            for quantity: Int64 in [1, 2, 4, 8] { ids.append(try await bench.orderMugs(quantity, token: token)) }
            let browser = try FormClient(bench)
            try await browser.submit(LoginPages.path, Self.login)
            func search(_ text: String) async throws -> RawResponse {
                try await browser.get(FormFields.url(MerchantOrderList.path, ["buyer": text, "status": "confirmed"]))
            }
            let id = ids[0]
            for pasted in [
                id, "\u{A0}#\(id.lowercased()).\u{200B}", "Re: Your order \(id) was confirmed",
                "https://shop.example/store/orders/\(id)",
                "\(id.prefix(13)) \(id.suffix(13))".replacing("0", with: "O"),
            ] {
                #expect(try await search(pasted).header("location") == MerchantOrderPage.path(of: id), "\(pasted)")
            }
            for buyer in ["Ada <ada@example.org>", "mailto:ada@example.org"] {
                #expect(try await search(buyer).bodyText.contains(id), "\(buyer)")
            }
            #expect(try await search("#\(Identifiers.next(at: .system))").bodyText.contains("No orders were found."))
            #expect(try await search("\(id) \(ids[1])").status == 400)

            let form = try await browser.form(at: MerchantOrderPage.path(of: id))
            let unchosen = try await browser.submit(form, ["reason": "Damaged in transit"])
            #expect(unchosen.status == 422 && unchosen.bodyText.contains("value='Damaged in transit'"))
            for restock in ["false", "true"] { try await browser.submit(form, ["restock": restock]) }
            try await browser.submit(MerchantOrderPage.path(of: ids[1]), ["restock": "true"])
            let bodies: [JSONValue] = [.object(["restock": .bool(false)]), .object([:])]
            for (id, body) in zip(ids[2...], bodies) {
                let response = try await bench.call(
                    "POST", .order, "/admin/orders/\(id)/refund", token: token, json: body)
                #expect(response.status == 202)
            }
            for (id, restocks) in zip(ids, [false, true, false, true]) {
                let path = MerchantOrderPage.path(of: id)
                try await eventually { try await browser.get(path).header("refresh") == nil }
                #expect(try await browser.get(path).bodyText.contains("units \(restocks ? "go" : "do not go") on sale"))
            }
            let mug: CatalogProduct = try await bench.call(
                "GET", .inventory, "/admin/products/enamel-mug", token: token
            ).decode()
            #expect(mug.sold == 1 + 4)
            let own = try await bench.call("GET", .order, "/orders/\(id)", token: token)
            #expect(own.json["status"] == "cancelled" && !String(decoding: own.body, as: UTF8.self).contains("restock"))
        }
    }

    @Test func `a repeated form counts once, and a stale form undoes nothing`() async throws {
        try await ServiceBench.run(Self.parts) { bench in
            let user: (id: String, tokens: SessionTokens) = try await bench.newUser()
            let now: Int64 = bench.clock.milliseconds
            let users: UserStore = UserStore(database: bench.database(.user))
            _ = try await users.update(user.id) { $0.setMerchant(true, now: now) }
            let browser: FormClient = try FormClient(bench)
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
            let warning: RawResponse = try await browser.submit(
                stale, ["form": "stock", "key": "b", "mode": "set", "shown_stock": "5", "stock": "4"])
            #expect(warning.bodyText.contains("from 5 to 8") && warning.bodyText.contains("value='Tea'"))
            let edits: [[String: String]] = [
                ["price": "3,10 €", "description": ""], ["form": "withdraw"], ["form": "restore"], ["name": "Chai"],
            ]
            for edit in edits { #expect(try await submit(stale, edit) == 303) }

            let product: CatalogProduct = try await bench.call(
                "GET", .inventory, "/admin/products/tea", token: user.tokens.accessToken
            ).decode()
            #expect(product == CatalogProduct(id: "tea", name: "Chai", price: Money(310), available: 8))
        }
    }
}
