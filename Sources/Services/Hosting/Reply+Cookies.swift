public import ApusRPC
public import Hummingbird

extension Reply {
    /// Adds a cookie. By default, browsers send it only over HTTPS, hide it from scripts, and omit it from the POSTs of other sites.
    ///
    /// - Parameters:
    ///   - value: any text. Characters that a cookie cannot have are percent-encoded.
    ///   - maxAge: nil keeps the cookie until the browser is closed.
    public mutating func setCookie(
        _ name: String, _ value: String, maxAge: Duration? = nil, path: String = "/", isSecure: Bool = true,
        isHTTPOnly: Bool = true, sameSite: Cookie.SameSite = .lax
    ) {
        let header: String = CookieHeader.setting(
            name, value, maxAge: maxAge, path: path, isSecure: isSecure, isHTTPOnly: isHTTPOnly, sameSite: sameSite)
        addHeader("Set-Cookie", header)
    }

    /// Tells the browser to delete a cookie, which was set with the same `path`.
    public mutating func removeCookie(_ name: String, path: String = "/", isSecure: Bool = true) {
        addHeader("Set-Cookie", CookieHeader.removing(name, path: path, isSecure: isSecure))
    }
}
