import Foundation
public import HTTPTypes
public import Hummingbird
import NIOCore

extension HTML: ResponseGenerator {
    /// Returns a 200 with the headers of `PagePolicy.standard`.
    public func response(from request: Request, context: some RequestContext) -> Response { .html(self) }
}

extension Response {
    private static let visibleASCII: CharacterSet = CharacterSet(charactersIn: "!"..."~")

    /// Returns a page with the security headers of `policy`.
    public static func html(_ page: HTML, status: HTTPResponse.Status = .ok, policy: PagePolicy = .standard) -> Response
    {
        var headers: HTTPFields = policy.headers
        headers[.contentType] = "text/html; charset=utf-8"
        return Response(status: status, headers: headers, body: ResponseBody(byteBuffer: ByteBuffer(string: page.text)))
    }

    /// Returns a 303 to a page of this site. After a form, it keeps a reload from sending the form again.
    ///
    /// - Parameters:
    ///   - path: a path with an optional query. It may come from the request. Spaces and other characters that a URL
    ///     cannot have are percent-encoded.
    ///   - fallback: is used unless `path` stays on this site and has at most 2,048 bytes.
    public static func seeOther(_ path: String, fallback: String = "/") -> Response {
        let targets: [String] = [path, fallback].compactMap {
            $0.addingPercentEncoding(withAllowedCharacters: visibleASCII).flatMap(SameOrigin.path)
        }
        return Response(status: .seeOther, headers: [.location: targets.first ?? "/", .cacheControl: "no-store"])
    }

    /// Sets a cookie. By default, scripts cannot read it, and browsers send it only over HTTPS and never with the forms
    /// of other sites. Caches do not store the response, unless you set `Cache-Control`.
    ///
    /// - Parameters:
    ///   - value: any text, which `Request.cookie(_:)` returns. Browsers drop a cookie of more than 4 KB.
    ///   - maxAge: up to 400 days, in whole seconds; nil keeps the cookie until the browser is closed.
    ///   - isSecure: false also allows plain HTTP. Chrome and Firefox allow that for `localhost` anyway.
    public mutating func setCookie(
        _ name: String, _ value: String, maxAge: Duration? = nil, path: String = "/", isSecure: Bool = true,
        isHTTPOnly: Bool = true, sameSite: Cookie.SameSite = .lax
    ) {
        let header: String = CookieHeader.setting(
            name, value, maxAge: maxAge, path: path, isSecure: isSecure, isHTTPOnly: isHTTPOnly, sameSite: sameSite)
        headers.append(HTTPField(name: .setCookie, value: header))
        if !headers.contains(.cacheControl) { headers[.cacheControl] = "no-store" }
    }

    /// Deletes a cookie that was set with this `path` and `isSecure`.
    public mutating func removeCookie(_ name: String, path: String = "/", isSecure: Bool = true) {
        headers.append(HTTPField(name: .setCookie, value: CookieHeader.removing(name, path: path, isSecure: isSecure)))
    }
}
