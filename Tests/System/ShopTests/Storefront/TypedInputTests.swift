import ApusApp
import ApusTesting
import HTTPTypes
import Testing

@testable import shop

struct TypedInputTests {
    @Test func `a search finds a name however its characters are typed`() async throws {
        try await Shop.test { app in
            let user = try await app.createMerchantAccount()
            let names = [
                "a": "Scope 10x50, 1.5 kg", "b": "Tripod 12″ ½", "c": "Søren’s Łódź œuvre", "d": "Tarp 3 × 4",
                "e": "Maß 2,5 l „Alm“",
            ]
            for (id, name) in names {
                _ = try await app.call(CatalogRPC.create, CatalogAPI.NewProduct(id: id, name: name, price: 1), as: user)
            }
            // The first migration has stored the binoculars and the print.
            let queries: [String: [String]] = [
                "binoculars": ["8x42", "8X42", "8×42", "8 x 42", "8*42", "8\u{445}42"],
                "first-light-print": ["\"first light\"", "«First light»"], "a": ["10×50", "10✕50", "1,5"],
                "b": ["12\"", "12''", "12”", "1/2"], "c": ["soren's lodz oeuvre", "SØREN`S", "Søren´s"],
                "d": ["3x4", "3×4"], "e": ["mass 2.5 \"alm\""],
            ]
            for (id, texts) in queries {
                for text in texts {
                    let found = try await app.request(.get, FormFields.url("/products", ["q": text]))
                    #expect(try found.decode(InventoryAPI.ProductList.self).products.map(\.id) == [id], "\(text)")
                }
            }
        }
    }

    @Test func `an invalid field gets the message of its own cause`() async throws {
        func long(_ count: Int, _ text: String = "a") -> String { String(repeating: text, count: count) }
        let person: [String: JSONValue] = ["name": "Bo", "email": "bo@example.org", "password": "correct horse"]
        let product: [String: JSONValue] = ["name": "Mug", "price": 1]
        let cases: [(String, [String: JSONValue], [(field: String, typed: String, cause: String)])] = [
            (
                "/users", person,
                [
                    ("email", "bo@example", "such as .com"), ("email", " ", "not be empty"),
                    ("email", "bo.example.org", "have an @"), ("email", "bo@@example.org", "only one @"),
                    ("email", "b o@example.org", "spaces"), ("email", "@example.org", "name before the @"),
                    ("email", "bo@", "domain after the @"), ("email", "bo@example,org", "domain after the @"),
                    ("email", "b..o@example.org", "two dots"), ("email", "b(o@example.org", "contain “(”"),
                    ("email", long(65) + "@example.org", "64 characters before"),
                    ("email", long(40, "я") + "@example.org", "64 bytes before"),
                    ("email", "bo@" + long(130, "a.") + "org", "254 characters"),
                    ("name", " ", "not be empty"), ("name", long(101), "at most 100"), ("name", "B\no", "control"),
                    ("password", "short", "at least 8"), ("password", long(129), "at most 128"),
                ]
            ),
            ("/users/password-resets", [:], [("email", "bo@example", "such as .com")]),
            (
                "/admin/products", product,
                [
                    ("id", ".mug", "begin with a dot"), ("id", long(256), "at most 255"),
                    ("id", "a mug", "only letters"),
                    ("name", long(256), "at most 255"), ("name", "A\nmug", "line breaks"),
                    ("description", "\u{7}", "not contain control"),
                ]
            ),
            (
                "/orders", [:],
                [
                    ("card_number", "4242", "12 to 19 digits"), ("card_number", "4242 4242 4242 424O", "only digits"),
                    ("card_number", "4242 4242 4242 4243", "check digit"),
                ]
            ),
        ]
        try await Shop.test { app in
            let user = try await app.createMerchantAccount()
            for (path, valid, mistakes) in cases {
                for (field, typed, cause) in mistakes {
                    let json = try JSONCoding.encode(JSONValue.object(valid.merging([field: .string(typed)]) { $1 }))
                    let body = String(decoding: json, as: UTF8.self)
                    let problem: Problem = try await app.request(.post, path, body: body, as: user).decode()
                    #expect(problem.extensions["field"] == .string(field))
                    #expect(problem.detail?.contains(cause) == true, "\(typed)")
                }
            }

            let browser = FormClient(app)
            for path in ["/store/signup", "/store/login", "/store/forgot"] {
                let typed = ["name": "Bo", "email": "bo@example", "password": "correct horse"]
                #expect(try await browser.submit(path, typed).text.contains("such as .com"), "\(path)")
            }
            try await browser.submit("/store/login", ["email": "ada@example.org", "password": "correct horse"])
            #expect(try await browser.get("/merchant/orders?buyer=bo@example").text.contains("such as .com"))
            let huge = try await browser.submit("/store/products/enamel-mug", ["quantity": long(20, "9")])
            #expect(huge.text.contains("too many digits"))
        }
    }
}
