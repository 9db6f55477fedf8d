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

    init(_ routes: [Router<ServiceContext>.RouteDescription]) {
        let literals = routes.flatMap { route in
            route.path.components.compactMap { $0 == $0.description ? $0.description : nil }
        }
        self.literals = Set(literals.filter { Self.spelled($0) != $0 && !$0.contains(where: "%?#".contains) })
    }

    /// - Throws: `Problem` 400 if the target has a null byte, which databases reject or treat as the end of a string
    ///   (RFC 3986, section 7.3), or if the path has a malformed percent escape or does not decode to UTF-8.
    func respelled(_ request: Request) throws -> Request {
        guard let target = request.head.path, let respelled = try respelled(target) else { return request }
        var head = request.head
        head.path = respelled
        return Request(head: head, body: request.body)
    }

    /// Returns `target` (a URL's path and query) with its percent-encoding rewritten to the form that the router
    /// expects. For example, `/%61bc` becomes `/abc`. Returns nil if `target` contains neither `%` nor `+`.
    private func respelled(_ target: String) throws -> String? {
        guard Self.hasEscapes(target) else { return nil }
        let end = target.utf8.firstIndex(of: UInt8(ascii: "?")) ?? target.endIndex
        let path = try target.utf8[..<end].split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).map {
            let text = try Self.decoded(Substring($0))
            return literals.contains(text) ? text : Self.spelled(text)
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
    private func respelled(query: Substring) throws -> String {
        let pairs = try query.utf8.split(separator: UInt8(ascii: "&"), omittingEmptySubsequences: false).map { pair in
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

    private static func decoded(_ text: Substring) throws -> String {
        guard let decoded = String(text).removingPercentEncoding, !decoded.utf8.contains(0) else {
            throw Problem.badRequest(
                "The path has an invalid escape: % must be followed by two hexadecimal digits, and the result must be "
                    + "UTF-8 without nulls. Write a percent sign as %25.")
        }
        return decoded
    }
}

enum ParameterDecoding {
    static func decoded(_ parameters: Parameters) -> Parameters? {
        guard parameters.contains(where: { $0.value.utf8.contains(UInt8(ascii: "%")) }) else { return nil }
        return Parameters(
            parameters.map { key, value in
                (key, decoded(value, separator: key == Parameters.recursiveCaptureKey ? "/" : nil))
            })
    }

    /// Percent-decodes `value`. For a parameter that spans several path segments, pass "/" as `separator`. An escaped
    /// slash (`%2F`) then stays escaped, so that it cannot be mistaken for a separator.
    private static func decoded(_ value: Substring, separator: String?) -> Substring {
        guard let separator else { return (String(value).removingPercentEncoding ?? String(value))[...] }
        return value.components(separatedBy: separator).map {
            ($0.removingPercentEncoding ?? $0).replacingOccurrences(of: separator, with: "%2F")
        }.joined(separator: separator)[...]
    }
}
