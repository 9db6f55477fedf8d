import ApusRPC
import Foundation
import Hummingbird

/// Normalizes the percent-encoding of a request target (RFC 3986, section 6.2.2), so that a route matches every
/// equivalent URL. Delimiters such as `/` and `?` stay escaped until after routing, so `%2F` does not split a path
/// segment. `..` is not resolved, and is treated as an ordinary segment.
struct TargetSpelling: Sendable {
    /// The literal route segments that a URI would have to escape, such as `grüße`.
    private let literals: Set<String>

    /// The characters that a segment can hold unescaped (RFC 3986, section 3.3).
    private static let plain = CharacterSet(
        charactersIn: "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~!$&'()*+,;=:@")

    init(_ paths: [RouterPath]) {
        let literals: [String] = paths.flatMap(\.components).filter { $0 == $0.description }.map(\.description)
        self.literals = Set(literals.filter { Self.spelled($0) != $0 && !$0.contains(where: "%?#".contains) })
    }

    /// Returns `target` (a URL's path and query) with its percent-encoding rewritten to the form that the routes have.
    /// For example, `/%61bc` becomes `/abc`.
    ///
    /// - Throws: 400 if the target has a null byte, which databases reject or treat as the end of a string (RFC 3986,
    ///   section 7.3), or if the path has a malformed percent escape or does not decode to UTF-8.
    func respelled(_ target: String) throws(Problem) -> String {
        let end = target.utf8.firstIndex(of: UInt8(ascii: "?")) ?? target.endIndex
        let segments: [Substring.UTF8View] = target.utf8[..<end].split(
            separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
        let path: [String] = try segments.map { segment throws(Problem) in
            let text: String = try Self.decoded(Substring(segment))
            // The route's own text may have another Unicode normal form, and routes are matched by their bytes.
            return literals.firstIndex(of: text).map { literals[$0] } ?? Self.spelled(text)
        }
        return try path.joined(separator: "/") + respelled(query: target[end...])
    }

    /// Returns whether `target` contains `%` or `+`, and may therefore need to be normalized.
    static func hasEscapes(_ target: String) -> Bool {
        var target = target
        return target.withUTF8 { $0.contains { $0 == UInt8(ascii: "%") || $0 == UInt8(ascii: "+") } }
    }

    /// Normalizes a query, so that Hummingbird parses it correctly:
    /// - `+` becomes `%20`, because Hummingbird does not always read `+` as a space.
    /// - Parameter names are percent-decoded, because Hummingbird decodes only values.
    /// - A `%` that begins no escape becomes `%25`, because browsers send queries such as `?off=10%`.
    private func respelled(query: Substring) throws(Problem) -> String {
        let pairs = try query.utf8.split(separator: UInt8(ascii: "&"), omittingEmptySubsequences: false).map {
            pair throws(Problem) -> String in
            let end = pair.firstIndex(of: UInt8(ascii: "=")) ?? pair.endIndex
            let (name, value) = (Self.escaped(pair[..<end]), Self.escaped(pair[end...]))
            let text = name.removingPercentEncoding ?? name
            if value.contains("%00") || text.utf8.contains(0) {
                throw Problem.badRequest("The query contains a null character.", field: String(text.drop { $0 == "?" }))
            }
            return Self.spelled(name: text) + value
        }
        return pairs.joined(separator: "&")
    }

    /// Encodes `+` as `%20`, and a stray `%` as `%25`.
    private static func escaped(_ text: Substring.UTF8View) -> String {
        var escaped: [UInt8] = []
        for index in text.indices {
            let next = text[index...].dropFirst().prefix(2)
            let isEscape = next.count == 2 && next.allSatisfy { Unicode.Scalar($0).properties.isASCIIHexDigit }
            switch text[index] {
            case UInt8(ascii: "+"): escaped += "%20".utf8
            case UInt8(ascii: "%") where !isEscape: escaped += "%25".utf8
            default: escaped.append(text[index])
            }
        }
        return String(decoding: escaped, as: UTF8.self)
    }

    /// Escapes only the characters that would change how the query is parsed.
    private static func spelled(name: String) -> String {
        name.unicodeScalars.reduce(into: "") { text, scalar in
            if scalar.value < 0x20 || "%&=+#\u{7F}".unicodeScalars.contains(scalar) {
                text += String(scalar).addingPercentEncoding(withAllowedCharacters: CharacterSet()) ?? ""
            } else {
                text.unicodeScalars.append(scalar)
            }
        }
    }

    private static func spelled(_ segment: String) -> String {
        segment.addingPercentEncoding(withAllowedCharacters: plain) ?? segment
    }

    private static func decoded(_ text: Substring) throws(Problem) -> String {
        guard let decoded = String(text).removingPercentEncoding, !decoded.utf8.contains(0) else {
            throw Problem.badRequest(
                "The path has an invalid escape: % must be followed by two hexadecimal digits, and the result must be "
                    + "UTF-8 without nulls. Write a percent sign as %25.")
        }
        return decoded
    }
}
