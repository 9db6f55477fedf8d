import ApusRPC
import Foundation
import Hummingbird

/// Spells the target of a request in the one way in which routes are looked up (RFC 3986, section 6.2.2), so that a route
/// matches every spelling of itself. Only what a segment cannot hold otherwise stays escaped, a slash above all: it is decoded
/// after routing, by `ParameterDecoding`. Dots have no meaning here, escaped or not: `..` is a segment like any other.
struct TargetSpelling: Sendable {
    /// The parts of routes that are written as no URI can hold them, `grüße` for one.
    private let literals: Set<String>

    /// What a segment can hold as it is (RFC 3986, section 3.3).
    private static let plain = CharacterSet(
        charactersIn: "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~!$&'()*+,;=:@")

    init(_ routes: [Router<ServiceContext>.RouteDescription]) {
        let literals = routes.flatMap { route in
            route.path.components.compactMap { $0 == $0.description ? $0.description : nil }
        }
        self.literals = Set(literals.filter { Self.spelled($0) != $0 && !$0.contains(where: "%?#".contains) })
    }

    /// - Throws: `Problem` 400 for a null, which databases cut or refuse (RFC 3986, section 7.3); in the path also for a percent
    ///   sign that begins no escape, and for escapes that are not UTF-8.
    func respelled(_ request: Request) throws -> Request {
        guard let target = request.head.path, let respelled = try respelled(target) else { return request }
        var head = request.head
        head.path = respelled
        return Request(head: head, body: request.body)
    }

    /// Nil when it is spelled so already, which is nearly always.
    private func respelled(_ target: String) throws -> String? {
        guard Self.hasEscapes(target) else { return nil }
        let end = target.utf8.firstIndex(of: UInt8(ascii: "?")) ?? target.endIndex
        let path = try target.utf8[..<end].split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).map {
            let text = try Self.decoded(Substring($0))
            return literals.contains(text) ? text : Self.spelled(text)
        }
        return try path.joined(separator: "/") + respelled(query: target[end...])
    }

    /// Returns whether `target` may need another spelling.
    static func hasEscapes(_ target: String) -> Bool {
        var target = target
        return target.withUTF8 { $0.contains { $0 == UInt8(ascii: "%") || $0 == UInt8(ascii: "+") } }
    }

    /// In a query a plus sign is a blank, as forms write it: Hummingbird knows that in some places only. It decodes values, and
    /// looks names up as they are spelled. A percent sign that begins no escape is one, as in `?off=10%`, which browsers send so.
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

    /// With escapes for plus signs, which are blanks, and for percent signs that are themselves.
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

    /// With escapes only where a query would be read otherwise without them.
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

/// Gives handlers their parameters as text and not as the URL spells it.
enum ParameterDecoding {
    /// Nil when nothing is escaped.
    static func decoded(_ parameters: Parameters) -> Parameters? {
        guard parameters.contains(where: { $0.value.utf8.contains(UInt8(ascii: "%")) }) else { return nil }
        return Parameters(
            parameters.map { key, value in
                (key, decoded(value, separator: key == Parameters.recursiveCaptureKey ? "/" : nil))
            })
    }

    /// - Parameter separator: what divides a value of several segments; it stays escaped where it is part of one.
    private static func decoded(_ value: Substring, separator: String?) -> Substring {
        guard let separator else { return (String(value).removingPercentEncoding ?? String(value))[...] }
        return value.components(separatedBy: separator).map {
            ($0.removingPercentEncoding ?? $0).replacingOccurrences(of: separator, with: "%2F")
        }.joined(separator: separator)[...]
    }
}
