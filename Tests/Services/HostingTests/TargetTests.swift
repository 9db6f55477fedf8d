import ApusHosting
import ApusRPC
import Hummingbird
import TestSupport
import Testing

/// Handlers see the text that a URL stands for, and no spelling of a URL leads to another route.
@Suite struct TargetTests {
    static func run(_ body: (HostBench) async throws -> Void) async throws {
        try await HostBench.run(
            routes: { router in
                router.get("/hello/{name}") { _, context in "[\(try context.parameters.require("name"))]" }
                router.get("/hello/{name}/age/{years}") { _, context in
                    "\(context.parameters.get("name") ?? "") is \(try context.parameters.require("years", as: Int.self))"
                }
                router.get("/grüße/an alle") { _, _ in "alle" }
                router.get("/jobs/{id}:cancel") { _, context in "cancel \(try context.parameters.require("id"))" }
                router.get("/files/**") { _, context in
                    context.parameters.getCatchAll().joined(separator: "|")
                }
                router.get("/search") { request, _ in
                    request.uri.queryParameters.getAll("q").joined(separator: "|")
                }
                router.get("/form") { request, context in
                    try request.uri.decodeQuery(as: [String: String].self, context: context)["q"] ?? ""
                }
            }, body)
    }

    private static let texts = [
        ("/hello/Zo%C3%AB", "[Zoë]"), ("/hello/Zo%c3%ab", "[Zoë]"),
        ("/hello/%F0%9F%91%A9%E2%80%8D%F0%9F%9A%80", "[👩‍🚀]"), ("/hello/%CC%81a", "[\u{301}a]"),
        ("/hello/a%2Fb", "[a/b]"), ("/hello/a%2fage%2f7", "[a/age/7]"), ("/hello/100%25", "[100%]"),
        ("/hello/a%252Fb", "[a%2Fb]"), ("/hello/%2541", "[%41]"), ("/hello/a%20b+c", "[a b+c]"),
        ("/hello/a%3Fb%23c", "[a?b#c]"), ("/hello/%2e%2e", "[..]"), ("/hello/..", "[..]"),
        ("/hello/a;v=1,2", "[a;v=1,2]"), ("/hello/Zo%C3%AB/age/%37", "Zoë is 7"),
        ("/%68ello/x", "[x]"), ("/gr%C3%BC%C3%9Fe/an%20alle", "alle"),
        ("/jobs/7:cancel", "cancel 7"), ("/jobs/7%3Acancel", "cancel 7"),
        ("/files/a%20b/c%2Fd/%C3%AB", "a b|c%2Fd|ë"), ("http://demo/hello/Zo%C3%AB", "[Zoë]"),
        ("/search?q=a%20b+c%2Bd&q=Zo%C3%AB%26", "a b c+d|Zoë&"), ("/search?q=%2541", "%41"),
        ("/form?q=a%20b+c%2Bd", "a b c+d"), ("/search?x%3D=1&%71=a&q%26=2", "a"), ("/form?%71=a", "a"),
        ("http://[::1]:80/hello/Zo%C3%AB?", "[Zoë]"), ("/hello/Zoë", "[Zoë]"),
        // Browsers and `curl` send the text as it was typed.
        ("/search?q=größe+1&q=%C3%AB", "größe 1|ë"), ("/search?q=100%+off&q=%zz%2", "100% off|%zz%2"),
        ("/search?q=a&100%=b", "a"), ("/form?q=100%", "100%"), ("/search?q=a&ref=%E9t%E9", "a"),
    ]

    @Test func `the names in a query are decoded too`() async throws {
        let names = [
            ("gr%C3%B6%C3%9Fe=1", "größe"), ("filter%5Bname%5D=1", "filter[name]"), ("first+name=1", "first name"),
            ("first%20name=1", "first name"), ("%63ursor=1", "cursor"), ("a-b_c.d=%26", "a-b_c.d"),
        ]
        try await HostBench.run(routes: { router in
            router.get("/names") { request, _ in request.uri.queryParameters.map { String($0.key) }.joined() }
        }) { bench in
            for (query, name) in names {
                let answer = try await bench.get("/names?" + query)
                #expect(answer.bodyText == name)
            }
        }
    }

    @Test func `a parameter is decoded once, after routing`() async throws {
        try await Self.run { bench in
            for (target, text) in Self.texts {
                let answer = try await bench.get(target)
                #expect(answer.status == 200 && answer.bodyText == text, "\(target)")
            }
        }
    }

    @Test func `a dot segment or an escaped slash leads to no other route`() async throws {
        try await Self.run { bench in
            for target in ["/hello/%2e%2e/livez", "/hello/../livez", "/hello%2Fx", "/x%2F..%2Flivez", "/%2Flivez"] {
                _ = try await bench.get(target).problem(404)
            }
            #expect(try await bench.get("/%6Civez").status == 200)
        }
    }

    private static let broken = [
        "/hello/%", "/hello/%4", "/hello/%zz", "/hello/100%", "/hello/%FF", "/hello/%C3", "/%zz", "/hello/%ED%A0%80",
        "/hello/%C0%AF", "/hello/%00", "/hello/a%00b", "/%00",
    ]

    @Test func `an invalid escape is 400`() async throws {
        try await Self.run { bench in
            for target in Self.broken {
                let problem = try await bench.get(target).problem(400)
                #expect(problem.detail?.contains("The path has an invalid escape") == true)
            }
            for (query, field) in [("q=%00", "q"), ("a=1&%71=a%00b", "q"), ("a%00=q", "a\0")] {
                let problem = try await bench.get("/search?" + query).problem(400)
                #expect(problem.extensions["field"] == .string(field))
            }
        }
    }
}
