import ApusApp
import TestSupport
import Testing

@testable import shop

struct StorefrontTests {
    private static let parts: [ShopPart] = [.user, .auth, .inventory, .cart, .payment, .order, .dashboard]
    private static let mug: String = ProductPages.path(of: "enamel-mug")
    private static let person: [String: String] = [
        "name": "<i>Ada</i>", "email": "ada@example.org", "password": ServiceBench.password,
    ]

    private static func checkout(_ card: TestCard = .approves, city: String = "Bern") -> [String: String] {
        [
            "address.name": "'><i>Ada", "address.street": "Eaves 1", "address.city": city, "address.country": "CH",
            "card_number": card.rawValue,
        ]
    }

    @Test func `forms need their token and origin, and redirects stay in the shop`() async throws {
        try await ServiceBench.run(Self.parts) { bench in
            let browser: FormClient = try FormClient(bench)
            let early: FormClient.Form = try await browser.form(at: LoginPages.signUpPath)
            #expect(try await FormClient(bench).submit(early, Self.person).status == 403)
            #expect(try await browser.submit(early, Self.person, origin: "http://localhost:1").status == 403)
            for _ in 0..<2 { #expect(try await browser.submit(early, Self.person).status == 303) }
            for path in [LoginPages.path, LoginPages.logoutPath, AccountPages.path, AccountPages.forgotPath, Self.mug] {
                let response: RawResponse = try await browser.submit(path, ["csrf": ""])
                #expect(response.status == 403 && response.bodyText.contains("This form has expired"), "\(path)")
            }
            #expect(try await browser.submit(LoginPages.logoutPath, early.fields).status == 403)
            for next in ["//a.example", "/\\a.example", "https://a.example", "/\t/a.example", "/?q=mug"] {
                let response: RawResponse = try await browser.submit(
                    FormFields.url(LoginPages.path, ["next": next]), Self.person)
                #expect(response.header("location") == (next == "/?q=mug" ? next : "/"))
            }
            let long: [String: String] = ["quantity": String(repeating: "0", count: 3_000) + "1"]
            #expect(try await FormClient(bench).submit(Self.mug, long).header("location") == "/")
            #expect(
                try await bench.call("GET", .cart, "/cart", headers: [("cookie", browser.cookieHeader)]).status == 401)
            for path in [AccountPages.path, "/?q=%3Ci%3E"] {
                let page: RawResponse = try await browser.get(path)
                #expect(page.bodyText.contains("&#60;i&#62;") && !page.bodyText.contains("<i>"))
                #expect(page.header("cache-control") == "no-store")
            }
        }
    }

    @Test func `the pages of a large catalog have each product once, and the API still lists them all`() async throws {
        try await ServiceBench.run([.inventory, .dashboard]) { bench in
            let editor = CatalogEditor(database: bench.database(.inventory))
            try await editor.apply(ProductChange.samples(120))
            var shown: [String] = []
            var next: String? = "/"
            while let path = next {
                let page = try await FormClient(bench).get(path).bodyText
                shown += page.matches(of: #/<li><a href='/store/products/([^']+)/#).map { String($0.1) }
                next = page.firstMatch(of: /rel='next' href='([^']+)/).map { String($0.1) }
            }
            let list: InventoryAPI.ProductList = try await bench.call("GET", .inventory, "/products").decode()
            #expect(shown.count == 132 && shown == list.products.map(\.id))
        }
    }

    @Test func `a checkout orders the cart that it showed, once`() async throws {
        try await ServiceBench.run(Self.parts) { bench in
            let token: String = try await bench.newUser().tokens.accessToken
            let browser: FormClient = try FormClient(bench)
            let login: String = try #require(await browser.submit(Self.mug, ["quantity": "2"]).header("location"))
            #expect(try await browser.submit(login, Self.person).header("location") == CartPages.path)
            let stale: FormClient.Form = try await browser.form(at: CheckoutPages.path)
            #expect(stale.fields["total"] == "2980")
            let invalid: RawResponse = try await browser.submit(stale, Self.checkout(city: ""))
            #expect(invalid.status == 422 && invalid.bodyText.contains("id='address.city-note'"))
            #expect(invalid.bodyText.contains("value='Eaves 1'") && !invalid.bodyText.contains("<i>"))

            try await browser.submit(CartPages.path, ["quantity": "1"])
            let changed: RawResponse = try await browser.submit(stale, Self.checkout())
            #expect(changed.status == 409)
            let declined: String = try #require(
                await browser.submit(FormClient.form(in: changed), Self.checkout(.declines)).header("location"))
            try await eventually { try await browser.get(declined).header("refresh") == nil }
            #expect(try await browser.get(declined).bodyText.contains("was declined"))

            bench.clock.advance(seconds: 1)
            let again: RawResponse = try await browser.get(CheckoutPages.path)
            #expect(again.bodyText.contains("value='Eaves 1'"))
            let form: FormClient.Form = try FormClient.form(in: again)
            async let first: RawResponse = browser.submit(form, Self.checkout())
            let order: String = try #require(await browser.submit(form, Self.checkout()).header("location"))
            let other: RawResponse = try await first
            #expect(other.header("location") == order)
            #expect(try await browser.submit(form, Self.checkout(.isSlow)).header("location") == order)
            #expect(try await browser.get(CheckoutPages.path).header("location") == order)
            let list: OrderAPI.ListResponse = try await bench.call("GET", .order, "/orders", token: token).decode()
            #expect(list.orders.map(\.total) == [1_490, 1_490])

            try await browser.submit(Self.mug, ["quantity": "1"])
            let last: FormClient.Form = try await browser.form(at: CheckoutPages.path)
            let inventory = bench.database(.inventory)
            try await inventory.execute("UPDATE products SET initial = initial - available, available = 0")
            let late: String = try #require(
                await browser.submit(last, Self.checkout()).header("location"))
            try await eventually { try await browser.get(late).bodyText.contains("Not enough “Enamel mug”") }
        }
    }

    @Test func `the cart says when it asks for more than is in stock, and keeps the buyer from ordering it`()
        async throws
    {
        try await ServiceBench.run(Self.parts) { bench in
            let token = try await bench.newUser().tokens.accessToken
            let inventory = bench.database(.inventory)
            func stock(_ units: Int) async throws {
                try await inventory.execute("UPDATE products SET initial = \(units), available = \(units)")
            }
            try await stock(2)
            let added = try await bench.call(
                "POST", .cart, "/cart", token: token, json: ["product_id": "enamel-mug", "quantity": 5])
            #expect(added.status == 200 && String(decoding: added.body, as: UTF8.self).contains(#""available":2,"#))

            let browser = try FormClient(bench)
            try await browser.submit(LoginPages.path, Self.person)
            let page = try await browser.get(CartPages.path).bodyText
            #expect(page.contains("Only 2 left") && !page.contains(CheckoutPages.path))
            #expect(try await browser.get(CheckoutPages.path).header("location") == CartPages.path)
            try await browser.submit(CartPages.path, ["quantity": "2"])
            let form = try await browser.form(at: CheckoutPages.path)

            // A checkout that is shown again keeps its address, whatever has happened to the cart.
            try await stock(0)
            let soldOut = try await browser.submit(form, Self.checkout(city: "")).bodyText
            #expect(soldOut.contains("“Enamel mug” is sold out") && soldOut.contains("value='Eaves 1'"))
            try await inventory.execute("UPDATE products SET withdrawn = 1")
            let withdrawn = try await browser.submit(form, Self.checkout()).bodyText
            #expect(withdrawn.contains("no longer sold") && withdrawn.contains("value='Eaves 1'"))
        }
    }

    @Test func `a form survives the end of its session and the login, and is not sent by that`() async throws {
        try await ServiceBench.run(Self.parts) { bench in
            let token = try await bench.newUser().tokens.accessToken
            _ = try await bench.orderMugs(1, token: token)
            let browser = try FormClient(bench)
            try await browser.submit(LoginPages.path, Self.person)
            try await browser.submit(Self.mug, ["quantity": "1"])
            let form = try await browser.form(at: CheckoutPages.path)
            let typed = Self.checkout(.isSlow, city: "Zürich + 1=2")
            func hasInput(_ page: RawResponse) -> Bool {
                ["value='Zürich + 1=2'", "\(TestCard.isSlow.rawValue)' checked"].allSatisfy(page.bodyText.contains)
                    && !page.bodyText.contains("<i>")
            }

            // The user has logged in again in another tab.
            try await browser.submit(LoginPages.path, Self.person)
            let outdated = try await browser.submit(form, typed)
            #expect(outdated.status == 403 && hasInput(outdated))

            // The session has ended at the server, and the browser still has its cookie.
            let current = try await browser.form(at: CheckoutPages.path)
            let access = try #require(browser.cookieHeader.firstMatch(of: /-session=[^:]+:([^;]+)/)).1
            _ = try await bench.call("POST", .auth, "/auth/logout", token: String(access))
            bench.clock.advance(seconds: 7_200)
            let login = try FormClient.form(in: await browser.submit(current, typed))
            let foreign = try await browser.submit(current, typed.merging(["csrf": "forged"]) { $1 })
            #expect(foreign.header("location")?.hasPrefix(LoginPages.path) == true)
            let wrong = try await browser.submit(login, ["email": "ada@example.org", "password": "wrong"])
            #expect(wrong.bodyText.contains("the password is wrong"))
            let restored = try await browser.submit(FormClient.form(in: wrong), Self.person)
            #expect(restored.status == 200 && hasInput(restored) && restored.bodyText.contains("send it again"))
            #expect(!restored.bodyText.contains(ServiceBench.password))
            let order = try #require(await browser.submit(FormClient.form(in: restored), typed).header("location"))
            #expect(try await browser.get(order).bodyText.contains("Zürich + 1=2"))

            // A password is not held, and the browser's history cannot repeat the login.
            let account = try await browser.form(at: AccountPages.path)
            browser.expireSession()
            let change = try await browser.submit(account, ["current_password": "a", "new_password": "b"])
            #expect(change.header("location")?.hasPrefix(LoginPages.path) == true)
            try await browser.submit(login, Self.person)
            #expect(!browser.cookieHeader.contains("-session"))
        }
    }

    @Test func `parallel requests renew an expired access token, until the logout`() async throws {
        try await ServiceBench.run(Self.parts) { bench in
            let browser: FormClient = try FormClient(bench)
            try await browser.submit(LoginPages.signUpPath, Self.person)
            let expired: String = browser.cookieHeader
            bench.clock.advance(seconds: 7_200)
            try await withThrowingTaskGroup(of: Int.self) { group in
                for _ in 0..<6 { group.addTask { try await browser.get(CartPages.path).status } }
                for try await status in group { #expect(status == 200) }
            }
            #expect(browser.cookieHeader != expired)
            #expect(try await browser.submit(LoginPages.logoutPath).header("location") == "/")
            let replay: ServiceBench.Response = try await bench.call(
                "GET", .dashboard, "/", headers: [("cookie", expired)])
            #expect(replay.headers["set-cookie"]?.hasSuffix("Max-Age=0") == true)
        }
    }

    @Test func `a repeated password change succeeds, and a wrong password does not`() async throws {
        try await ServiceBench.run(Self.parts) { bench in
            let browser: FormClient = try FormClient(bench)
            try await browser.submit(LoginPages.signUpPath, Self.person)
            let form: FormClient.Form = try await browser.form(at: AccountPages.path)
            var change = ["current_password": ServiceBench.password, "new_password": "another long password"]
            for _ in 0..<2 { #expect(try await browser.submit(form, change).header("location") == AccountPages.path) }
            change["new_password"] = "a third long password"
            #expect(try await browser.submit(AccountPages.path, change).bodyText.contains("password is wrong"))
        }
    }

    @Test func `errors are pages`() async throws {
        try await ServiceBench.run([.dashboard]) { bench in
            for (path, status) in [("/", 503), ("/store/nothing", 404)] {
                let page: RawResponse = try await FormClient(bench).get(path)
                #expect(page.status == status && page.bodyText.contains("Back to the shop"))
            }
        }
    }

    @Test func `cookies follow the public URL`() {
        let cookies = ["https://shop.example", "http://localhost:81"].map { StoreCookies(publicURL: $0) }
        #expect(cookies.map(\.session) == ["__Host-shop-session", "shop-81-session"])
        #expect(cookies.map(\.isSecure) == [true, false])
    }
}
