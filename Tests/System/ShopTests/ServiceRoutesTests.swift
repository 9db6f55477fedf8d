import ApusApp
import ApusSecurity
import ApusTesting
import HTTPTypes
import TestSupport
import Testing

@testable import shop

@Suite struct ServiceRoutesTests {
    @Test func `a user signs up, and sees no other account`() async throws {
        try await Shop.test { app in
            let otherID = try await app.createAccount("bob")
            let created = try await app.request(
                .post, "/users", body: #"{"name": "Ada", "email": "ada@example.org", "password": "correct horse"}"#)
            #expect(created.status == 201 && !created.text.contains("password"))
            let user: UserAPI.UserResponse = try created.decode()
            #expect(created.headers[.location] == "/users/\(user.id)")
            let taken = try await app.request(
                .post, "/users", body: #"{"name": "Eve", "email": " ADA@example.org", "password": "correct horse"}"#)
            #expect(taken.status == 409)
            #expect(taken.headers[.contentType]?.hasPrefix("application/problem+json") == true)

            let bob = try await app.beginSession("bob").bearer
            let own = try await app.request(.get, "/users/\(otherID)", headers: bob)
            #expect(try own.decode(UserAPI.UserResponse.self).email == "bob@example.org")
            #expect(own.headers[.cacheControl] == "no-store")
            #expect(try await app.request(.get, "/users/\(user.id)", headers: bob).status == 403)
            #expect(try await app.request(.get, "/users/nobody", headers: bob).status == 403)
            let change = #"{"current_password": "correct horse", "new_password": "another horse"}"#
            #expect(
                try await app.request(.post, "/users/\(user.id)/password", headers: bob, body: change).status == 403)
            let anonymous = try await app.request(.get, "/users/\(user.id)")
            #expect(anonymous.status == 401)
            #expect(anonymous.headers[.wwwAuthenticate]?.hasPrefix("Bearer") == true)
        }
    }

    @Test func `a login tells no stranger who has an account, and a logout applies everywhere immediately`()
        async throws
    {
        try await Shop.test { app in
            let id = try await app.createAccount()
            func logIn(_ name: String, _ password: String) async throws -> TestResponse {
                try await app.request(
                    .post, "/auth/login", body: #"{"email": "\#(name)@example.org", "password": "\#(password)"}"#)
            }
            func refresh(_ tokens: SessionTokens) async throws -> TestResponse {
                try await app.request(.post, "/auth/refresh", body: #"{"refresh_token": "\#(tokens.refreshToken)"}"#)
            }
            let wrong: Problem = try await logIn("ada", "wrong horse").decode()
            let unknown: Problem = try await logIn("eve", "wrong horse").decode()
            #expect(wrong.status == 401 && wrong.detail == unknown.detail && wrong.slug == unknown.slug)

            let login = try await logIn("ada", "correct horse")
            #expect(login.headers[.cacheControl] == "no-store")
            let first: SessionTokens = try login.decode()
            let second: SessionTokens = try await refresh(first).decode()
            #expect(try await app.request(.get, "/.well-known/jwks.json").decode(JSONWebKeySet.self).keys.count == 1)
            for tokens in [first, second] {
                #expect(try await app.request(.get, "/cart", headers: tokens.bearer).status == 200)
            }
            #expect(try await app.request(.post, "/auth/logout", headers: second.bearer).status == 204)
            for tokens in [first, second] {
                for path in ["/cart", "/users/\(id)"] {
                    let rejected = try await app.request(.get, path, headers: tokens.bearer)
                    #expect(rejected.status == 401)
                    #expect(rejected.headers[.wwwAuthenticate]?.contains("invalid_token") == true)
                }
            }
            #expect(try await refresh(second).status == 401)

            try await app.set(AuthTunable.accessTokenSeconds, to: 10)
            let short = try await app.beginSession()
            #expect(short.expiresIn == 10)
            try await app.advance(by: .seconds(11))
            #expect(try await app.request(.get, "/cart", headers: short.bearer).status == 401)
        }
    }

    @Test(arguments: ["0", "1"])
    func `the public port is the same with and without a gateway`(gateway: String) async throws {
        let variables = ["APUS_GATEWAY": gateway, "APUS_CORS_ORIGINS": "https://*.app.example", "APUS_FAULTS": "1"]
        try await ServiceBench.run(variables: variables) { bench in
            try await expectErrorsOfBodies(bench)
            try await expectPagesForBrowsers(bench)
            try await expectOtherSites(bench)
            try await expectSettings(bench, hasGateway: gateway == "1")
        }
    }

    private func expectErrorsOfBodies(_ bench: ServiceBench) async throws {
        func post(_ text: String, type: String = "application/json") async throws -> ServiceBench.Response {
            try await bench.call("POST", "/users", headers: [("content-type", type)], body: Array(text.utf8))
        }
        #expect(try await post("{").status == 400)
        #expect(try await post(#"{"name":"a","name":"b"}"#).status == 400)
        #expect(try await post("<user/>", type: "application/xml").status == 415)
        for (text, field) in [
            ("", "name"), (#"{"name":"Ada","email":"a@b.de"}"#, "password"),
            (#"{"name":"Ada","email":"a@b.de","password":"12345678","admin":true}"#, "admin"),
            (#"{"name":7,"email":"a@b.de","password":"12345678"}"#, "name"),
        ] {
            let rejected = try await post(text)
            #expect(rejected.status == 422 && rejected.json["field"] == .string(field), "\(text)")
        }
        #expect(try await post("\"" + String(repeating: "x", count: 1_100_000) + "\"").status == 413)
    }

    private func expectPagesForBrowsers(_ bench: ServiceBench) async throws {
        for (method, path, status) in [
            ("GET", "/contact", 404), ("POST", "/contact", 404), ("GET", "/sale/old", 404), ("GET", "/admin", 404),
            ("GET", "/products/none", 404), ("GET", "/cart", 401), ("GET", "/auth/login", 405), ("POST", "/", 405),
            ("DELETE", "/users", 405), ("GET", Dashboard.path, 404),
        ] {
            let page = try await bench.call(method, path, headers: [("accept", "text/html,*/*;q=0.8")])
            #expect(page.status == status && page.text.contains("Back to the shop"), "\(path)")
            let problem = try await bench.call(method, path, headers: [("accept", "*/*")])
            #expect(problem.json["status"] == .integer(Int64(status)), "\(path)")
        }
        #expect(try await bench.call("GET", "/openapi.json").text.contains("/orders/{id}"))
    }

    private func expectSettings(_ bench: ServiceBench, hasGateway: Bool) async throws {
        func set(_ name: String, to json: String) async throws {
            let body = Array(#"{"value": \#(json)}"#.utf8)
            let response = try await bench.call("PUT", "/internal/settings/\(name)", at: "dashboard-1", body: body)
            try #require(response.status == 200, "\(response.text)")
        }
        let token = try await bench.newUser().accessToken
        // A partition's handler explains its 503 to the buyer, although a front has passed it on.
        try await set("order/accepting", to: "false")
        try await eventually {
            let rejected = try await bench.call("POST", "/orders", token: token, json: [:])
            return rejected.status == 503 && rejected.text.contains("not accepted")
                && !rejected.text.contains("thrown_by")
        }
        try await set("faults/auth", to: #"{"failShare": 1}"#)
        for path in ["/auth/login", "/auth/refresh"] {
            let body: JSONValue = path == "/auth/login" ? ["email": "", "password": ""] : ["refresh_token": ""]
            try await eventually { try await bench.call("POST", path, json: body).status == 500 }
        }
        guard hasGateway else { return }
        try await set("resilience/user-host", to: #"{"rateLimit": {"permits": 1, "perMilliseconds": 3600000}}"#)
        try await eventually { try await bench.call("POST", "/users", json: [:]).status == 429 }
    }

    private func expectOtherSites(_ bench: ServiceBench) async throws {
        let token = try await bench.newUser().accessToken
        let allowed = try await bench.call("GET", "/cart", token: token, headers: [("origin", "https://a.app.example")])
        #expect(allowed.headers["access-control-allow-origin"] == "https://a.app.example")
        #expect(allowed.headers["access-control-expose-headers"]?.contains("ETag") == true)
        #expect(allowed.headers["access-control-allow-credentials"] == nil)
        let named = try await bench.call("GET", "/products", headers: [("host", "shop.example")])
        #expect(named.status == 200)

        // The port lets any origin post, so the storefront has to reject a foreign one by itself.
        let page = try await bench.call("GET", LoginPages.path)
        let cookie = String(try #require(page.headers["set-cookie"]).prefix { $0 != ";" })
        let csrf = try #require(page.text.firstMatch(of: /name='csrf' value='(.*?)'/)).1
        let form = Array("csrf=\(ServiceRequest.pathSegment(String(csrf)))&email=ada@example.org&password=wrong".utf8)
        for (origin, text) in [("http://127.0.0.1:1", "This form has expired"), (bench.url, "the password is wrong")] {
            let response = try await bench.call(
                "POST", LoginPages.path, headers: [("origin", origin), ("cookie", cookie)], body: form)
            #expect(response.status == 403 && response.text.contains(text), "\(origin)")
        }
    }
}
