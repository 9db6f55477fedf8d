import ApusApp
import ApusRPC
import ApusTesting
import ApusText
import HTTPTypes
import Testing

@testable import ApusSecurity
@testable import shop

/// Tests the text that people type and paste into the shop's fields.
@Suite struct TypedTextTests {
    private func service() async throws -> UserService {
        UserService(
            store: UserStore(database: try await Fixtures.database(UserStore.migrations)),
            hasher: PasswordHasher { Fixtures.cheapCost }, clock: MovableClock().clock)
    }

    @Test(arguments: [
        String(repeating: "👨‍👩‍👧‍👦", count: 20), String(repeating: "👨‍👩‍👧‍👦", count: 100),
        String(repeating: "👨🏽‍👩🏽‍👧🏽‍👦🏽", count: 100), String(repeating: "e\u{301}", count: 100), "नमस्ते", "李", "O’Brien",
    ])
    func `a name has characters as a person counts them`(name: String) async throws {
        let user = try await service().create(UserServiceTests.request(name: name))
        #expect(user.name == name)
    }

    @Test func `names and passwords are bounded in bytes too`() async throws {
        let service = try await service()
        let zalgo = "a" + String(repeating: "\u{301}", count: 6000) + "bcdefghi"
        for request in [UserServiceTests.request(name: zalgo), UserServiceTests.request(password: zalgo)] {
            await #expect(throws: Problem.self) { try await service.create(request) }
        }
        _ = try await service.create(UserServiceTests.request(password: String(repeating: "👨‍👩‍👧‍👦", count: 128)))
        await #expect(throws: Problem.self) {
            try await service.create(UserServiceTests.request(email: "b@c.de", password: "👨‍👩‍👧‍👦👍"))
        }
    }

    @Test func `a name is stored in its normal form`() async throws {
        let user = try await service().create(
            UserServiceTests.request(name: "\u{202A}Jean\u{2011}Luc\u{A0}Zoe\u{308}\u{202C}\n"))
        #expect(user.name.unicodeScalars.elementsEqual("Jean-Luc Zo\u{EB}".unicodeScalars))
    }

    @Test(arguments: [
        ("jana@müller.example", "jana@xn--mller-kva.example"), ("JANA@MU\u{308}LLER.example", "jana@müller.example"),
        ("jana@xn--mller-kva.example", "jana@müller.example"), ("jana@例え。jp", "jana@xn--r8jz45g.jp"),
        ("jörg@example.com", "JO\u{308}RG@example.com"), ("ｊａｎａ＠example.com", "jana@example.com"),
        ("\u{202A}jana@example.com\u{202C}", "jana@example.com"), ("anne\u{2011}marie@a.de", "anne-marie@a.de"),
        ("jana@نامه\u{200C}ای.com", "jana@xn--mgba3gch31f060k.com"), ("jana＠例え．jp", "jana@xn--r8jz45g.jp"),
        ("o’brien@a.ie", "o'brien@a.ie"), ("jana@example.com.", "jana@example.com"),
    ])
    func `one mailbox, however it is written`(first: String, second: String) async throws {
        let service = try await service()
        let user = try await service.create(UserServiceTests.request(email: first))
        #expect(EmailAddress(user.email)?.text == user.email)
        #expect(try await service.logIn(.init(email: second, password: "correct horse")).userID == user.id)
        let problem = try await #require(throws: Problem.self) {
            try await service.create(UserServiceTests.request(email: second))
        }
        #expect(problem.slug == "email-taken")
    }

    @Test func `a password is the same from another keyboard`() async throws {
        let service = try await service()
        let user = try await service.create(UserServiceTests.request(password: "corréct horse-1"))
        for typed in ["corréct\u{A0}horse-1", "corréct horse\u{2011}1", "corre\u{301}ct horse-１"] {
            #expect(try await service.logIn(.init(email: "ada@example.org", password: typed)).userID == user.id)
        }
    }

    /// The released version hashed the password as it was typed, and stored the hash in Base64URL.
    @Test(arguments: ["horse\u{2011}battery", "👍👍👍👍👍👍👍👍", "e\u{301}e\u{301}e\u{301}e\u{301}", " padded \n"])
    func `a password that was hashed as it was typed goes on working`(password: String) async throws {
        let service = try await service()
        let (salt, cost) = ([UInt8](repeating: 0xFB, count: 16), Fixtures.cheapCost)
        let key = try PasswordHasher.derive(password, salt: salt, cost: cost)
        let stored =
            "$scrypt$ln=\(cost.log2N),r=\(cost.r),p=\(cost.p)$\(Base64URL.encode(salt))$\(Base64URL.encode(key))"
        let hash = try #require(PasswordHash(encoded: stored))
        #expect(hash.encoded == stored)
        let user = Account(id: "old", name: "Old", email: "old@example.org", encodedHash: hash.encoded, createdAt: 0)
        #expect(try await service.store.insert(user))
        for _ in 0..<2 {
            #expect(try await service.logIn(.init(email: user.email, password: password)).userID == user.id)
        }
        // The login has replaced the hash with a PHC string.
        let renewed = try #require(try await service.store.account(email: user.email)?.passwordHash)
        #expect(renewed.isStandard && renewed.encoded != stored)
    }

    @Test func `the PHC string is the one that others write`() {
        // The example of passlib's documentation, with this shop's cost.
        let text = "$scrypt$ln=14,r=8,p=5$aM15713r3Xsvxbi31lqr1Q$nFNh2CVHVjNldFVKDHDlm4CbdRSCdEBsjjJxD+iCs5E"
        #expect(PasswordHash(encoded: text)?.isStandard == true)
    }

    @Test(arguments: [
        "4242 4242 4242 4242", "4242\u{A0}4242\u{A0}4242\u{A0}4242", "4242\u{2009}4242\u{202F}4242\u{2007}4242",
        "4242ー4242⁃4242➖4242", "4242\n4242\r\n4242\t4242", "4242‑4242‑4242‑4242", "4242–4242—4242−4242",
        "４２４２ ４２４２ ４２４２ ４２４２", "\u{202D}4242424242424242\u{202C}\r\n",
    ])
    func `a card number, however it is grouped`(typed: String) {
        #expect(CardNumber(typed)?.digits == "4242424242424242")
    }

    @Test func `products, orders and sessions are found by what was pasted`() async throws {
        try await Shop.test { app in
            let user = try await app.createAccount()
            func send(_ target: String, _ body: String? = nil) async throws -> TestResponse {
                try await app.request(body == nil ? .get : .post, target, body: body, as: user)
            }
            #expect(try await send("/cart", #"{"product_id": " Enamel\u2011Mug\n", "quantity": 1}"#).status == 200)
            let half: Problem = try await send("/cart", #"{"product_id": "enamel-mug", "quantity": 1.5}"#).decode()
            #expect(half.status == 422 && half.detail == #""quantity" must be a whole number."#)
            #expect(try await send("/products/Enamel-Mug").status == 200)

            let placed = try await send("/orders", "\u{FEFF}{\"card_number\":\"4242 4242\u{202F}4242 4242\"}")
            #expect(placed.status == 201)
            let id = try placed.decode(OrderAPI.OrderResponse.self).id
            for query in ["", "?cursor=", "?limit=", "?cursor=&limit=5", "?cursor=+"] {
                let page = try await send("/orders\(query)")
                #expect(page.status == 200 && page.text.contains(id), "\(query)")
            }
            for path in ["/orders?cursor=+%20\(id)", "/orders?cursor=\(id.lowercased())", "/orders/\(id.lowercased())"]
            {
                #expect(try await send(path).status == 200, "\(path)")
            }
            for cursor in ["null", "undefined", "0", "NaN", "01ARZ3NDEKTSV4RRFFQ69G5FAV", "%01", "%FF"] {
                let rejected: Problem = try await send("/orders?cursor=\(cursor)").decode()
                #expect(rejected.status == 400 && rejected.extensions["field"] == "cursor", "\(cursor)")
            }
            for (limit, status) in [("0", 400), ("-1", 400), ("1.5", 422), ("many", 422)] {
                let rejected: Problem = try await send("/orders?limit=\(limit)").decode()
                #expect(rejected.status == status && rejected.extensions["field"] == "limit", "\(limit)")
            }

            let token = try await app.beginSession().refreshToken
            #expect(try await send("/auth/refresh", #"{"refresh_token": " \#(token)\u200B\r\n"}"#).status == 200)
        }
    }
}
