import Foundation

/// Base 64 with the URL alphabet and without padding (RFC 4648, section 5), as JSON Web Tokens use it.
public enum Base64URL {
    /// Returns the text of `bytes`.
    public static func encode(_ bytes: some Collection<UInt8>) -> String {
        let text: [UInt8] = swappingAlphabets(Array(Data(bytes).base64EncodedData()))
        return String(decoding: text.prefix((bytes.count * 4 + 2) / 3), as: UTF8.self)
    }

    /// Decodes strictly, and returns nil for padding, another alphabet or stray bits.
    public static func decode(_ text: some Collection<UInt8>) -> [UInt8]? {
        let letters: [UInt8] = Array(text)
        guard letters.last != UInt8(ascii: "=") else { return nil }
        return Data(strictBase64: swappingAlphabets(letters)).map(Array.init)
    }

    /// Converts in both directions. Letters of the target alphabet become invalid in it, so a decoder rejects them.
    private static func swappingAlphabets(_ text: [UInt8]) -> [UInt8] {
        text.map { letter in
            switch letter {
            case UInt8(ascii: "+"): UInt8(ascii: "-")
            case UInt8(ascii: "-"): UInt8(ascii: "+")
            case UInt8(ascii: "/"): UInt8(ascii: "_")
            case UInt8(ascii: "_"): UInt8(ascii: "/")
            default: letter
            }
        }
    }
}
