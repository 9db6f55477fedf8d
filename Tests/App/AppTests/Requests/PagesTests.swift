import ApusTesting
import HTTPTypes
import Testing

struct PagesTests {
    private struct Site: App {
        static let components: [any Component.Type] = [Guestbook.self]
        static let errorFormat: ErrorFormat = .withPages(loginPath: "/login") { "<h1>\($0.detail ?? $0.title)</h1>" }
    }

    private struct Entry: Decodable {
        let text: String
        let stars: Int?
    }

    private struct Guestbook: Component {
        static func build(_ app: ComponentContext) {
            app.router(for: .users).get("/entries") { _, _ -> HTML in "<p>\(try Caller.current.user)</p>" }
            app.router.get("/login") { _, _ -> HTML in throw Problem.unauthorized("Closed.") }
            // The owner of a partition responds like this to a forwarded request.
            app.router.get("/forwarded") { _, _ -> Response in
                var response = Problem.conflict("Taken.").response
                for name in ["first", "second"] { response.removeCookie(name) }
                return response
            }
            app.router.get("/theme") { _, _ -> Response in
                var response = Response(status: .ok)
                response.setCookie("theme", "dark")
                return response
            }
            app.router.post("/last") { request, _ in request.cookie("last") ?? "none" }
            app.router.post("/entries") { request, context -> Response in
                let form = try await request.form(context: context, allowing: ["https://partner.example"])
                do {
                    let entry: Entry = try form.decode()
                    guard entry.stars != 0 else { throw FieldErrors.fail("stars", "must be positive") }
                    var response: Response = .seeOther(form["next"])
                    response.setCookie("last", entry.text, maxAge: .seconds(60))
                    return response
                } catch {
                    let detail = try form.rejected(by: error).errors["stars"] ?? ""
                    return .html("<input value='\(form["text"])'>\(detail)", status: .unprocessableContent)
                }
            }
            app.configure("POST /entries", maxBodyBytes: 100)
        }
    }

    private static let browser: HTTPFields = [.accept: "text/html,application/xml;q=0.9,*/*;q=0.8"]

    @Test func `a page has security headers, and an audience`() async throws {
        try await Site.test { app in
            let page = try await app.request(.get, "/entries", as: "<ann>")
            #expect(page.text == "<p>&#60;ann&#62;</p>")
            #expect(page.headers[.contentType] == "text/html; charset=utf-8")
            #expect(page.headers[.xContentTypeOptions] == "nosniff")
            #expect(page.headers[.contentSecurityPolicy]?.hasPrefix("default-src 'self';") == true)
        }
    }

    @Test func `a browser gets errors as pages, and is sent to the login`() async throws {
        try await Site.test { app in
            let redirect = try await app.request(.get, "/entries?a=1&b=2", headers: Self.browser)
            #expect(redirect.status == 303)
            #expect(redirect.headers[.location] == "/login?next=%2Fentries%3Fa%3D1%26b%3D2")
            #expect(try await app.request(.get, "/login?next=/", headers: Self.browser).text == "<h1>Closed.</h1>")

            let page = try await app.request(.put, "/login", headers: Self.browser)
            #expect(page.status == 405)
            #expect(page.text.hasPrefix("<h1>"))
            #expect(page.headers[.allow] != nil)
            #expect(page.headers[.contentSecurityPolicy] != nil)
            #expect(
                try await app.request(.get, "/entries", headers: [.accept: "*/*"]).decode(Problem.self).status == 401)
        }
    }

    @Test func `a problem that a route returns is a page too, and keeps its cookies`() async throws {
        try await Site.test { app in
            let page = try await app.request(.get, "/forwarded", headers: Self.browser)
            #expect(page.status == 409)
            #expect(page.text == "<h1>Taken.</h1>")
            #expect(page.cookieHeader == "first=; second=")
            #expect(try await app.request(.get, "/forwarded").decode(Problem.self).detail == "Taken.")
        }
    }

    @Test func `a form is shown again with its values and errors`() async throws {
        try await Site.test { app throws in
            for (stars, detail) in [("many", "must be a whole number"), ("0", "must be positive")] {
                let page = try await app.request(.post, "/entries", upload: .form(["text": "it's", "stars": stars]))
                #expect(page.status == 422)
                #expect(page.text == "<input value='it&#39;s'>\(detail)")
            }
            let long = String(repeating: "a", count: 100)
            #expect(try await app.request(.post, "/entries", upload: .form(["text": long])).status == 413)
            #expect(try await app.request(.post, "/entries", body: "{}").status == 415)
        }
    }

    @Test func `a cookie has safe defaults, and carries any text`() async throws {
        try await Site.test { app in
            let saved = try await app.request(
                .post, "/entries", upload: .form(["text": "é;\r\n5%", "next": "//a.example"]))
            #expect(saved.headers[.location] == "/")
            #expect(
                saved.headers[.setCookie] == "last=%C3%A9%3B%0A5%25; Path=/; HttpOnly; SameSite=Lax; Secure; Max-Age=60"
            )
            #expect(try await app.request(.get, "/theme").headers[.cacheControl] == "no-store")
            let cookies: HTTPFields = [.cookie: "other=1; \(saved.cookieHeader)"]
            #expect(try await app.request(.post, "/last", headers: cookies).text == "é;\n5%")
        }
    }

    @Test(arguments: [
        ("http://localhost", nil, 303), ("https://public.example", "same-origin", 303),
        ("https://partner.example", "cross-site", 303), ("https://other.example", nil, 403), ("null", nil, 403),
        ("https://sibling.example", "same-site", 403),
    ])
    func `a form of another origin is rejected behind a proxy`(origin: String, site: String?, status: Int) async throws
    {
        var fields: HTTPFields = [.via: "1.1 proxy", .origin: origin, .cookie: "last=a"]
        fields[try #require(HTTPField.Name("Sec-Fetch-Site"))] = site
        try await Site.test { [fields] app throws in
            #expect(
                try await app.request(.post, "/entries", headers: fields, upload: .form(["text": "a"])).status == status
            )
            if status == 403 { #expect(try await app.request(.post, "/last", headers: fields).text == "none") }
        }
    }
}
