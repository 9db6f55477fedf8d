import ApusApp
import ApusTesting
import HTTPTypes
import Testing

@testable import shop

struct StorefrontTests {
    private static let mug: String = ProductPages.path(of: "enamel-mug")
    private static let person: [String: String] = [
        "name": "<i>Ada</i>", "email": "ada@example.org", "password": "correct horse",
    ]

    private static func checkout(_ card: TestCard = .approves, city: String = "Bern") -> [String: String] {
        [
            "address.name": "'><i>Ada", "address.street": "Eaves 1", "address.city": city, "address.country": "CH",
            "card_number": card.rawValue,
        ]
    }

    @Test func `forms need their token, and redirects stay in the shop`() async throws {
        try await Shop.test { app in
            _ = try await app.createAccount("bob")
            let browser: FormClient = FormClient(app)
            let early: FormClient.Form = try await browser.form(at: LoginPages.signUpPath)
            #expect(try await FormClient(app).submit(early, Self.person).status == 403)
            for _ in 0..<2 { #expect(try await browser.submit(early, Self.person).status == 303) }
            for path in [LoginPages.path, LoginPages.logoutPath, AccountPages.path, AccountPages.forgotPath, Self.mug] {
                let response: TestResponse = try await browser.submit(path, ["csrf": ""])
                #expect(response.status == 403 && response.text.contains("This form has expired"), "\(path)")
            }
            #expect(try await browser.submit(LoginPages.logoutPath, early.fields).status == 403)
            for next in ["//a.example", "/\\a.example", "https://a.example", "/\t/a.example", "/?q=mug"] {
                let response: TestResponse = try await browser.submit(
                    FormFields.url(LoginPages.path, ["next": next]), Self.person)
                #expect(response.headers[.location] == (next == "/?q=mug" ? next : "/"))
            }
            let long: [String: String] = ["quantity": String(repeating: "0", count: 3_000) + "1"]
            #expect(try await FormClient(app).submit(Self.mug, long).headers[.location] == "/")
            #expect(
                try await app.request(.get, "/cart", headers: [.cookie: browser.cookieHeader]).status == 401)
            for path in [AccountPages.path, "/?q=%3Ci%3E"] {
                let page: TestResponse = try await browser.get(path)
                #expect(page.text.contains("&#60;i&#62;") && !page.text.contains("<i>"))
                #expect(page.headers[.cacheControl] == "no-store")
            }
        }
    }

    @Test func `the pages of a large catalog have each product once, and the API still lists them all`() async throws {
        try await Shop.test { app in
            for number in 1...120 {
                let product = CatalogAPI.NewProduct(name: "Sample \(number)", price: 100, stock: 1)
                _ = try await app.peer(Inventory.self).call(CatalogRPC.create, product)
            }
            var shown: [String] = []
            var next: String? = "/"
            while let path = next {
                let page = try await FormClient(app).get(path).text
                shown += page.matches(of: #/<li><a href='/store/products/([^']+)/#).map { String($0.1) }
                next = page.firstMatch(of: /rel='next' href='([^']+)/).map { String($0.1) }
            }
            let list: InventoryAPI.ProductList = try await app.request(.get, "/products").decode()
            #expect(shown.count == 132 && shown == list.products.map(\.id))
        }
    }

    @Test func `a checkout orders the cart that it showed, once`() async throws {
        try await Shop.test { app in
            let user = try await app.createAccount()
            let browser: FormClient = FormClient(app)
            let login: String = try #require(await browser.submit(Self.mug, ["quantity": "2"]).headers[.location])
            #expect(try await browser.submit(login, Self.person).headers[.location] == CartPages.path)
            let stale: FormClient.Form = try await browser.form(at: CheckoutPages.path)
            #expect(stale.fields["total"] == "2980")
            let invalid: TestResponse = try await browser.submit(stale, Self.checkout(city: ""))
            #expect(invalid.status == 422 && invalid.text.contains("id='address.city-note'"))
            #expect(invalid.text.contains("value='Eaves 1'") && !invalid.text.contains("<i>"))

            try await browser.submit(CartPages.path, ["quantity": "1"])
            let changed: TestResponse = try await browser.submit(stale, Self.checkout())
            #expect(changed.status == 409)
            let declined: String = try #require(
                await browser.submit(FormClient.form(in: changed), Self.checkout(.declines)).headers[.location])
            try await app.settled()
            #expect(try await browser.get(declined).headers[.init("Refresh")!] == nil)
            #expect(try await browser.get(declined).text.contains("was declined"))

            try await app.advance(by: .seconds(1))
            let again: TestResponse = try await browser.get(CheckoutPages.path)
            #expect(again.text.contains("value='Eaves 1'"))
            let form: FormClient.Form = try FormClient.form(in: again)
            async let first: TestResponse = browser.submit(form, Self.checkout())
            let order: String = try #require(await browser.submit(form, Self.checkout()).headers[.location])
            let other: TestResponse = try await first
            #expect(other.headers[.location] == order)
            #expect(try await browser.submit(form, Self.checkout(.isSlow)).headers[.location] == order)
            #expect(try await browser.get(CheckoutPages.path).headers[.location] == order)
            let list: OrderAPI.ListResponse = try await app.request(.get, "/orders", as: user).decode()
            #expect(list.orders.map(\.total) == [1_490, 1_490])

            try await app.settled()
            try await browser.submit(Self.mug, ["quantity": "1"])
            let last: FormClient.Form = try await browser.form(at: CheckoutPages.path)
            let inventory = try app.database(of: Inventory.self)
            try await inventory.execute("UPDATE products SET initial = initial - available, available = 0")
            let late: String = try #require(
                await browser.submit(last, Self.checkout()).headers[.location])
            try await app.settled()
            #expect(try await browser.get(late).text.contains("Not enough “Enamel mug”"))
        }
    }

    @Test func `the cart says when it asks for more than is in stock, and keeps the buyer from ordering it`()
        async throws
    {
        try await Shop.test { app in
            let user = try await app.createAccount()
            let inventory = try app.database(of: Inventory.self)
            func stock(_ units: Int) async throws {
                try await inventory.execute("UPDATE products SET initial = \(units), available = \(units)")
            }
            try await stock(2)
            let line = #"{"product_id": "enamel-mug", "quantity": 5}"#
            let added = try await app.request(.post, "/cart", body: line, as: user)
            #expect(added.status == 200 && added.text.contains(#""available":2,"#))

            let browser = FormClient(app)
            try await browser.submit(LoginPages.path, Self.person)
            let page = try await browser.get(CartPages.path).text
            #expect(page.contains("Only 2 left") && !page.contains(CheckoutPages.path))
            #expect(try await browser.get(CheckoutPages.path).headers[.location] == CartPages.path)
            try await browser.submit(CartPages.path, ["quantity": "2"])
            let form = try await browser.form(at: CheckoutPages.path)

            // A checkout that is shown again keeps its address, whatever has happened to the cart.
            try await stock(0)
            let soldOut = try await browser.submit(form, Self.checkout(city: "")).text
            #expect(soldOut.contains("“Enamel mug” is sold out") && soldOut.contains("value='Eaves 1'"))
            try await inventory.execute("UPDATE products SET withdrawn = 1")
            let withdrawn = try await browser.submit(form, Self.checkout()).text
            #expect(withdrawn.contains("no longer sold") && withdrawn.contains("value='Eaves 1'"))
        }
    }

    @Test func `a form survives the end of its session and the login, and is not sent by that`() async throws {
        try await Shop.test { app in
            let user = try await app.createAccount()
            _ = try await app.buyMugs(1, as: user)
            let browser = FormClient(app)
            try await browser.submit(LoginPages.path, Self.person)
            try await browser.submit(Self.mug, ["quantity": "1"])
            let form = try await browser.form(at: CheckoutPages.path)
            let typed = Self.checkout(.isSlow, city: "Zürich + 1=2")
            func hasInput(_ page: TestResponse) -> Bool {
                ["value='Zürich + 1=2'", "\(TestCard.isSlow.rawValue)' checked"].allSatisfy(page.text.contains)
                    && !page.text.contains("<i>")
            }

            // The user has logged in again in another tab.
            try await browser.submit(LoginPages.path, Self.person)
            let outdated = try await browser.submit(form, typed)
            #expect(outdated.status == 403 && hasInput(outdated))

            // The session has ended at the server, and the browser still has its cookie.
            let current = try await browser.form(at: CheckoutPages.path)
            let access = try #require(browser.cookieHeader.firstMatch(of: /-session=[^:]+:([^;]+)/)).1
            try await app.request(.post, "/auth/logout", headers: [.authorization: "Bearer \(access)"])
            let login = try FormClient.form(in: await browser.submit(current, typed))
            let foreign = try await browser.submit(current, typed.merging(["csrf": "forged"]) { $1 })
            #expect(foreign.headers[.location]?.hasPrefix(LoginPages.path) == true)
            let wrong = try await browser.submit(login, ["email": "ada@example.org", "password": "wrong"])
            #expect(wrong.text.contains("the password is wrong"))
            let restored = try await browser.submit(FormClient.form(in: wrong), Self.person)
            #expect(restored.status == 200 && hasInput(restored) && restored.text.contains("send it again"))
            #expect(!restored.text.contains("correct horse"))
            let order = try #require(await browser.submit(FormClient.form(in: restored), typed).headers[.location])
            #expect(try await browser.get(order).text.contains("Zürich + 1=2"))

            // A password is not held, and the browser's history cannot repeat the login.
            let account = try await browser.form(at: AccountPages.path)
            browser.expireSession()
            let change = try await browser.submit(account, ["current_password": "a", "new_password": "b"])
            #expect(change.headers[.location]?.hasPrefix(LoginPages.path) == true)
            try await browser.submit(login, Self.person)
            #expect(!browser.cookieHeader.contains("-session"))
        }
    }

    @Test func `parallel requests renew an expired access token, until the logout`() async throws {
        try await Shop.test { app in
            _ = try await app.createAccount()
            try await app.set(AuthTunable.accessTokenSeconds, to: 10)
            let browser: FormClient = FormClient(app)
            try await browser.submit(LoginPages.path, Self.person)
            let expired: String = browser.cookieHeader
            try await app.advance(by: .seconds(11))
            try await withThrowingTaskGroup(of: Int.self) { group in
                for _ in 0..<6 { group.addTask { try await browser.get(CartPages.path).status } }
                for try await status in group { #expect(status == 200) }
            }
            #expect(browser.cookieHeader != expired)
            #expect(try await browser.submit(LoginPages.logoutPath).headers[.location] == "/")
            let replay = try await app.request(.get, "/", headers: [.cookie: expired])
            #expect(
                replay.headers[values: .setCookie].contains { $0.contains("-session=;") && $0.hasSuffix("Max-Age=0") })
        }
    }

    @Test func `a repeated password change succeeds, and a wrong password does not`() async throws {
        try await Shop.test { app in
            _ = try await app.createAccount()
            let browser: FormClient = FormClient(app)
            try await browser.submit(LoginPages.path, Self.person)
            let form: FormClient.Form = try await browser.form(at: AccountPages.path)
            var change = ["current_password": "correct horse", "new_password": "another long password"]
            for _ in 0..<2 { #expect(try await browser.submit(form, change).headers[.location] == AccountPages.path) }
            change["new_password"] = "a third long password"
            #expect(try await browser.submit(AccountPages.path, change).text.contains("password is wrong"))
        }
    }

    @Test func `errors are pages`() async throws {
        try await Shop.test { app in
            app.fake([InventoryRPC.list.failing(.unavailable("10.0.0.1 is down."))])
            for (path, status) in [("/", 503), ("/store/nothing", 404)] {
                let page: TestResponse = try await FormClient(app).get(path)
                #expect(
                    page.status == status && page.text.contains("Back to the shop") && !page.text.contains("10.0.0.1"))
            }
        }
    }

    @Test func `cookies follow the public URL`() {
        let cookies = ["https://shop.example", "http://localhost:81"].map { StoreCookies(publicURL: $0) }
        #expect(cookies.map(\.session) == ["__Host-shop-session", "shop-81-session"])
        #expect(cookies.map(\.isSecure) == [true, false])
    }
}
