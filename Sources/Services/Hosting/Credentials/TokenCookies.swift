import ApusHTTP
import ApusRPC
import HTTPTypes

/// Finds the token in the cookies of a request, unless a page of another origin has caused that request.
///
/// A browser adds cookies to such requests by itself. `SameSite` does not stop the pages of a sibling domain, and the
/// host's `CrossSiteGuard` leaves the decision to a proxy, which does not know that a cookie matters.
final class TokenCookies: Sendable {
    private static let forged: Problem = .forbidden(
        "Requests from pages of other origins are rejected. To allow an origin to use the login cookie, list it in "
            + "App.cors with allowsCredentials.")

    private let names: [String]
    private let corsHeaders: (@Sendable (_ origin: String) -> HTTPFields?)?
    private let crossSite: CrossSiteGuard

    /// Returns nil if no cookie has tokens.
    init?(_ settings: HostSettings) {
        names = settings.tokenPlaces.filter { $0.kind == .cookie }.map(\.name)
        corsHeaders = settings.corsHeaders
        crossSite = CrossSiteGuard(hosts: [], origins: settings.allowedOrigins)
        if names.isEmpty { return nil }
    }

    /// Returns the token of a request that has none in its headers.
    ///
    /// - Throws: 403 for a write from a page of another origin that would need the cookie, or could obtain one.
    func token(of head: HTTPRequest) throws(Problem) -> BearerToken? {
        let values: [String] =
            names.lazy.map { CookieHeader.values(of: $0, in: head.headerFields) }.first { !$0.isEmpty } ?? []
        guard !isFromOwnPage(head) else { return Self.token(among: values) }
        let cors: HTTPFields = head.headerFields[.origin].flatMap { corsHeaders?($0) } ?? HTTPFields()
        if cors[.accessControlAllowCredentials] == "true" { return Self.token(among: values) }
        if [.get, .head, .options].contains(head.method) { return nil }
        // Without a cookie, a forged login would put the attacker's session into the browser.
        let isAllowed: Bool =
            !cors.isEmpty
            || !crossSite.isCrossSite(authority: head.authority ?? "", isRead: false) { head.value(of: $0) }
        guard values.isEmpty, isAllowed else { throw Self.forged }
        return nil
    }

    /// A sibling domain can add a cookie with the same name, and nothing says which of the two is genuine.
    private static func token(among values: [String]) -> BearerToken? {
        guard let first = values.first, values.allSatisfy({ $0 == first }) else { return nil }
        return try? BearerToken(first)
    }

    /// Returns true also for a followed link, a typed address, and a client that is no browser.
    private func isFromOwnPage(_ head: HTTPRequest) -> Bool {
        let site: String? = head.value(of: "sec-fetch-site")
        let origin: String? = head.headerFields[.origin]?.lowercased()
        if CrossSiteGuard.isSameOrigin(site: site, origin: origin, authority: head.authority ?? "") ?? true {
            return true
        }
        guard origin == nil else { return false }
        let isLink: Bool =
            (head.method == .get || head.method == .head) && head.value(of: "sec-fetch-mode") == "navigate"
            && head.value(of: "sec-fetch-dest") ?? "document" == "document"
        return site == "none" || isLink
    }
}

extension HTTPRequest {
    fileprivate func value(of name: String) -> String? { headerFields.first { $0.name.canonicalName == name }?.value }
}
