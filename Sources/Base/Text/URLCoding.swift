package import Foundation

package enum URLCoding {
    /// The characters that never need an escape (RFC 3986, 2.3).
    package static let unreserved: CharacterSet = CharacterSet(
        charactersIn: "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~")

    /// Escapes text for use as one path segment, or as a name or value in a query.
    package static func escape(_ text: String) -> String {
        text.addingPercentEncoding(withAllowedCharacters: unreserved) ?? ""
    }

    /// Decodes a name or value of a query or form, where `+` is a space. Returns nil unless it is percent-encoded UTF-8.
    package static func decodeField(_ bytes: [UInt8]) -> String? {
        let spaced = bytes.map { $0 == UInt8(ascii: "+") ? UInt8(ascii: " ") : $0 }
        return String(validating: spaced, as: UTF8.self)?.removingPercentEncoding
    }
}
