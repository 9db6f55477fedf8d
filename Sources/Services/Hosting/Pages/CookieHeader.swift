import Foundation
package import HTTPTypes
package import Hummingbird

/// Writes `Set-Cookie` and reads `Cookie` (RFC 6265). Values are percent-encoded, so that they can be any text.
package enum CookieHeader {
    /// Browsers keep no cookie for longer than 400 days.
    private static let maxAgeSeconds: Int64 = 400 * 86_400
    private static let nameCharacters: CharacterSet = visible(except: "\"(),/:;<=>?@[\\]{}%")
    private static let valueCharacters: CharacterSet = visible(except: "\",;\\%")
    private static let pathCharacters: CharacterSet = visible(except: ";")

    /// Returns a value for `Set-Cookie`.
    package static func setting(
        _ name: String, _ value: String, maxAge: Duration? = nil, path: String = "/", isSecure: Bool = true,
        isHTTPOnly: Bool = true, sameSite: Cookie.SameSite = .lax
    ) -> String {
        var header: String = "\(escaped(name, nameCharacters))=\(escaped(value, valueCharacters))"
        header += "; Path=\(escaped(path, pathCharacters))"
        if isHTTPOnly { header += "; HttpOnly" }
        header += "; SameSite=\(sameSite.rawValue)"
        if isSecure { header += "; Secure" }
        if let maxAge { header += "; Max-Age=\(min(max(maxAge.components.seconds, 0), maxAgeSeconds))" }
        return header
    }

    /// Returns a value for `Set-Cookie` that deletes a cookie.
    package static func removing(_ name: String, path: String = "/", isSecure: Bool = true) -> String {
        setting(name, "", maxAge: .zero, path: path, isSecure: isSecure)
    }

    /// Returns the values of the cookies with this name that are not empty, in the order of the request.
    package static func values(of name: String, in fields: HTTPFields) -> [String] {
        let prefix: String = escaped(name, nameCharacters) + "="
        return fields[values: .cookie].flatMap { $0.utf8.split(separator: UInt8(ascii: ";")) }.compactMap { pair in
            let trimmed: Substring.UTF8View = pair.drop { $0 == UInt8(ascii: " ") }
            guard trimmed.starts(with: prefix.utf8), trimmed.count > prefix.utf8.count else { return nil }
            let value: String = String(decoding: trimmed.dropFirst(prefix.utf8.count), as: UTF8.self)
            return value.removingPercentEncoding ?? value
        }
    }

    private static func escaped(_ text: String, _ allowed: CharacterSet) -> String {
        text.addingPercentEncoding(withAllowedCharacters: allowed) ?? ""
    }

    private static func visible(except excluded: String) -> CharacterSet {
        CharacterSet(charactersIn: "!"..."~").subtracting(CharacterSet(charactersIn: excluded))
    }
}
