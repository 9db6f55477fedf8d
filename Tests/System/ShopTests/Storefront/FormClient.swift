import ApusApp
import ApusPrimitives
import ApusTesting
import HTTPTypes
import Testing

@testable import shop

/// A client that keeps cookies and submits forms as a browser does, but follows no redirects.
final class FormClient: Sendable {
    struct Form: Sendable {
        let action: String
        let fields: [String: String]
    }

    private let app: TestApp
    private let cookies: Locked<[String: String]> = Locked([:])

    init(_ app: TestApp) { self.app = app }

    var cookieHeader: String { cookies.withLock { $0.map { "\($0.key)=\($0.value)" }.joined(separator: "; ") } }

    /// Drops the session's cookie, as a browser does when it expires.
    func expireSession() { cookies.withLock { $0 = $0.filter { !$0.key.hasSuffix("-session") } } }

    func get(_ path: String) async throws -> TestResponse { try await send(.get, path) }

    /// Returns the first form in the content of a page, with its hidden fields.
    func form(at path: String) async throws -> Form { try Self.form(in: await get(path)) }

    static func form(in page: TestResponse) throws -> Form {
        func unescaped(_ text: Substring) -> String {
            String(text).replacing("&#34;", with: "\"").replacing("&#38;", with: "&")
        }
        let pattern: Regex<(Substring, Substring, Substring)> = /(?s)<main.*?method='post' action='(.*?)'>(.*?)<\/form>/
        let match = try #require(page.text.firstMatch(of: pattern), "\(page)")
        let fields: [(String, String)] = match.2.matches(of: /type='hidden' name='(.*?)' value='(.*?)'/).map {
            (String($0.1), unescaped($0.2))
        }
        return Form(action: unescaped(match.1), fields: Dictionary(uniqueKeysWithValues: fields))
    }

    @discardableResult
    func submit(_ form: Form, _ typed: [String: String] = [:]) async throws -> TestResponse {
        let pairs: [String] = form.fields.merging(typed) { $1 }.map {
            "\($0.key)=\(ServiceRequest.pathSegment($0.value))"
        }
        return try await send(.post, form.action, form: pairs.joined(separator: "&"))
    }

    @discardableResult
    func submit(_ path: String, _ typed: [String: String] = [:]) async throws -> TestResponse {
        try await submit(form(at: path), typed)
    }

    private func send(_ method: HTTPRequest.Method, _ target: String, form: String? = nil) async throws -> TestResponse
    {
        var headers: HTTPFields = [.cookie: cookieHeader]
        if form != nil { headers[.origin] = "http://localhost" }
        let body = form.map { TestUpload.raw($0.utf8, contentType: "application/x-www-form-urlencoded") }
        let response = try await app.request(method, target, headers: headers, upload: body)
        for value in response.headers[values: .setCookie] {
            let pair: [String] = value.prefix { $0 != ";" }.split(separator: "=").map(String.init)
            cookies.withLock { $0[pair[0]] = pair.dropFirst().first }
        }
        return response
    }
}

extension TestApp {
    /// Orders mugs for a buyer in Bern, waits for the end of the order, and returns its ID.
    func buyMugs(_ quantity: Int, as user: String) async throws -> String {
        try await request(.put, "/cart/enamel-mug", body: #"{"quantity": \#(quantity)}"#, as: user)
        let address = Address(name: "Ada", street: "Eaves 1", postalCode: "3011", city: "Bern", country: "CH")
        let order = OrderRequest(cardNumber: TestCard.approves.rawValue, address: address)
        let id = try await call(OrderRPC.place, order, as: user).requiredBody.id
        try await settled()
        return id
    }
}
