package import Foundation

package enum URLCoding {
    /// The characters that never need an escape (RFC 3986, 2.3).
    package static let unreserved: CharacterSet = CharacterSet(
        charactersIn: "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~")

    /// Escapes text for use as one path segment, or as a name or value in a query.
    package static func escape(_ text: String) -> String {
        text.addingPercentEncoding(withAllowedCharacters: unreserved) ?? ""
    }

    /// Percent-encodes the bytes of `text` that `isKept` rejects. It must reject all bytes beyond ASCII.
    package static func escape(_ text: String, keeping isKept: (UInt8) -> Bool) -> String {
        if text.utf8.allSatisfy(isKept) { return text }
        let digits: [UInt8] = Array("0123456789ABCDEF".utf8)
        let bytes: [UInt8] = text.utf8.flatMap { (byte: UInt8) -> [UInt8] in
            isKept(byte) ? [byte] : [UInt8(ascii: "%"), digits[Int(byte >> 4)], digits[Int(byte & 0x0F)]]
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Decodes a name or value of a query or form, where `+` is a space. Returns nil unless it is percent-encoded UTF-8.
    package static func decodeField(_ bytes: [UInt8]) -> String? {
        let spaced = bytes.map { $0 == UInt8(ascii: "+") ? UInt8(ascii: " ") : $0 }
        return String(validating: spaced, as: UTF8.self)?.removingPercentEncoding
    }
}
