import Foundation

/// The value of `Authorization` (RFC 9110, 11.6.2).
package enum AuthorizationHeader {
    /// Returns the token after the scheme `Bearer`, or nil for another scheme.
    package static func bearerToken(in value: String) -> String? { credentials(in: value, scheme: "bearer") }

    /// Returns the user and the password of the scheme `Basic` (RFC 7617), or nil for another scheme or malformed text.
    package static func basicCredentials(in value: String) -> (user: [UInt8], password: [UInt8])? {
        guard let text = credentials(in: value, scheme: "basic"), let pair = Data(strictBase64: text.utf8),
            let colon = pair.firstIndex(of: UInt8(ascii: ":"))
        else { return nil }
        return (Array(pair[..<colon]), Array(pair[colon...].dropFirst()))
    }

    /// Returns the bearer token, or else the password of Basic authentication, for clients that take only a URL.
    package static func tokenOrPassword(in value: String) -> String? {
        bearerToken(in: value) ?? basicCredentials(in: value).map { String(decoding: $0.password, as: UTF8.self) }
    }

    /// Returns the text after a scheme, or nil for another scheme.
    ///
    /// - Parameter scheme: in lowercase ASCII letters.
    package static func credentials(in value: String, scheme: String) -> String? {
        var value = value
        return value.withUTF8 { bytes in
            let space = UInt8(ascii: " ")
            var index = 0
            while index < bytes.count, bytes[index] == space { index += 1 }
            for letter in scheme.utf8 {
                guard index < bytes.count, bytes[index] | 0x20 == letter else { return nil }
                index += 1
            }
            guard index + 1 < bytes.count, bytes[index] == space else { return nil }
            let rest = String(decoding: UnsafeBufferPointer(rebasing: bytes[(index + 1)...]), as: UTF8.self)
            let visible: ClosedRange<UInt8> = 0x21...0x7E
            return visible.contains(bytes[index + 1]) && visible.contains(bytes[bytes.count - 1]) ? rest : rest.trimmed
        }
    }
}
