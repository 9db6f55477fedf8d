import ApusApp
import ApusSecurity
import ApusText
import HTTPTypes

/// A request from a browser, with its fields and a client that makes calls in its name.
struct StoreRequest: Sendable {
    let http: Request
    let context: ServiceContext
    let api: StoreClient
    let publicURL: String
    /// The value of the CSRF cookie.
    var secret: String
    private(set) var fields: FormFields = [:]
    /// The URL-encoded form that `fields` was read from.
    private(set) var formText: String = ""
    /// A message for the page that responds to this request.
    var notice: String?
    /// The reason why the submitted form was rejected, while its page is rendered again.
    var problem: Problem?

    var isPost: Bool { http.method == .post }

    /// The path and query.
    var target: String { SameOrigin.path(http.uri.description) ?? "/" }

    /// The query of the login from which this browser has asked for a password reset; empty if there is none.
    var fieldsAfterReset: FormFields {
        let cookie: String = http.cookies[StoreCookies(publicURL: publicURL).reset]?.value ?? ""
        let query = String(decoding: Base64URL.decode(cookie.utf8) ?? [], as: UTF8.self)
        return (try? FormFields(encoded: String(query.trimmingPrefix("?")))) ?? [:]
    }

    /// A parameter of the path, or a field of the query or form; empty if absent.
    subscript(name: String) -> String { context.parameters.get(name) ?? fields[name] }

    /// Reads `fields` from the query and a URL-encoded form.
    ///
    /// - Throws: `Problem` 400.
    mutating func read(form text: String) throws {
        fields = try FormFields(encoded: "\(http.uri.query ?? "")&\(text)", maxFields: 256)
        formText = text
    }

    /// Returns a field, or nil if it is empty or absent.
    func optional(_ name: String) -> String? { self[name].isEmpty ? nil : self[name] }

    /// - Throws: `Problem` 422 unless the field is an integer.
    func number(_ name: String) throws -> Int64 {
        let text: String = self[name].plainCode
        if let number = Int64(text) { return number }
        let isWhole: Bool = text.wholeMatch(of: /[-+]?[0-9]+/) != nil
        throw FieldErrors.fail(name, isWhole ? "has too many digits" : "must be a whole number")
    }

    /// The token of every form. Its first part is bound to the browser, and its second to the session.
    var csrfToken: String {
        Secrets.digest(secret) + (api.session.map { "." + Secrets.digest("csrf " + $0.refreshToken) } ?? "")
    }

    /// Returns whether the form is one that the shop has shown to this browser.
    ///
    /// It checks the origin as well as the token, because a page on another port of this host can set cookies.
    ///
    /// - Parameter bindsSession: false also accepts a form from before a login or logout in another tab.
    func isOwnForm(bindsSession: Bool) -> Bool {
        func compared(_ token: String) -> [UInt8] {
            Array(token.utf8.prefix { bindsSession || $0 != UInt8(ascii: ".") })
        }
        let isOwn: Bool = SameOrigin.holds(for: http) != false || http.headers[.origin] == publicURL
        return isOwn && Secrets.equal(compared(self["csrf"]), compared(csrfToken))
    }
}
