import ApusTesting
import HTTPTypes
import Testing

@testable import ApusApp

struct TokenPlaceTests {
    /// Returns the caller that a handler sees, or the status of the rejection.
    private func visit(_ app: TestApp, _ lines: [String], method: HTTPRequest.Method = .post) async throws -> String {
        let fields = lines.map { $0.split(separator: ": ", maxSplits: 1) }
        let headers = HTTPFields(fields.map { HTTPField(name: .init(String($0[0]))!, value: String($0[1])) })
        let response = try await app.request(method, method == .post ? "/visits" : "/token", headers: headers)
        return response.status == 200 && method == .post ? try response.decode() : "\(response.status)"
    }

    @Test func `a request has one token, and a cookie counts last`() async throws {
        try await Forum.test { app in
            let ada = try await app.call(Forum.Accounts.logIn, "ada").accessToken
            let forged = ada.dropLast(8) + "AAAAAAAA"
            let cases: [([String], String)] = [
                (["Authorization: Bearer \(ada)"], "ada"), (["Authorization: tOKEN  \(ada)"], "ada"),
                (["Authorization: Tokens \(ada)"], "anonymous"), (["x-api-key: key-1"], "key:key-1"),
                (["Cookie: a=b; session=\(ada)"], "ada"), (["Cookie: mysession=\(ada)"], "anonymous"),
                (["X-API-Key: key-1", "Authorization: Token key-1"], "key:key-1"),
                (["X-API-Key: key-1", "Authorization: Token \(ada)"], "400"),
                (["X-API-Key: key-1", "X-API-Key: key-2"], "400"),
                (["X-API-Key: key 1"], "400"), (["X-API-Key: key-1", "Cookie: session=\(ada)"], "key:key-1"),
                (["Authorization: Token \(forged)", "Cookie: session=\(ada)"], "401"),
                (["Cookie: session=\(forged)"], "anonymous"), (["Cookie: session=a%20b"], "anonymous"),
                (["Cookie: session=key-1; session=\(ada)"], "anonymous"),
            ]
            for (lines, expected) in cases { #expect(try await visit(app, lines) == expected, "\(lines)") }

            #expect(try await app.request(.get, "/token", headers: [.authorization: "Token \(ada)"]).decode() == ada)
            let missing = try await app.request(.get, "/token")
            #expect(missing.headers[.wwwAuthenticate] == "Token, Bearer")
            #expect(missing.text.contains("the header X-API-Key"), "\(missing.text)")
            let logout = try await app.request(.post, "/auth/logout", headers: [.cookie: "session=\(ada)"])
            #expect(logout.headers[.setCookie]?.hasPrefix("session=;") == true)
            #expect(try await visit(app, ["Cookie: session=\(ada)"]) == "anonymous")
        }
    }

    @Test func `pages of other origins cannot use the cookie, also behind a proxy`() async throws {
        try await Forum.test { app in
            let ada = try await app.call(Forum.Accounts.logIn, "ada").accessToken
            let sibling = ["Sec-Fetch-Site: same-site", "Origin: https://blog.localhost"]
            let link = ["Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: navigate"]
            let cases: [(lines: [String], write: String, read: String)] = [
                (["Sec-Fetch-Site: same-origin", "Origin: https://public.example"], "ada", "200"),
                (["Origin: http://localhost"], "ada", "200"),
                (["Sec-Fetch-Site: cross-site", "Origin: https://app.example"], "ada", "200"),
                (sibling, "403", "401"), (["Origin: null"], "403", "401"),
                (["Sec-Fetch-Site: same-site"], "403", "401"),
                (link, "403", "200"), (link + ["Sec-Fetch-Dest: iframe"], "403", "401"),
                (sibling + ["Authorization: Token \(ada)"], "ada", "200"),
            ]
            for (lines, write, read) in cases {
                let all = lines + ["Via: 1.1 proxy", "Cookie: session=\(ada)"]
                #expect(try await visit(app, all) == write, "\(lines)")
                #expect(try await visit(app, all, method: .get) == read, "\(lines)")
            }
            // This could be a forged login.
            #expect(try await visit(app, sibling + ["Via: 1.1 proxy"]) == "403")
        }
    }

    @Test func `a place that HTTP does not allow fails the start`() async {
        struct Spaced: App {
            static let components: [any Component.Type] = [Gym.Lockers.self]
            static let login: [LoginProvider] = [.verifier { _ in nil }.sent(in: .header("API Key"))]
        }
        await expectAppError("'header API Key'") { try await Spaced.test { _ in } }
    }
}
