import ApusHTTP
import ApusPrimitives

/// An origin that a CORS policy allows, normalized to the form that browsers send in the `Origin` header.
struct AllowedOrigin: Hashable, Sendable {
    /// The whole origin or, if it has a wildcard, the part before the `*`.
    private let start: [UInt8]
    /// The part after the `*`, such as `.shop.example`; nil if the origin has no wildcard.
    private let end: [UInt8]?

    init(_ text: String) throws(GatewayError) {
        guard text != "null" else {
            start = Array(text.utf8)
            end = nil
            return
        }
        let parts = text.lowercased().split(separator: "://", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, let scheme = parts.first, Self.isScheme(scheme) else {
            throw .cors("origins: '\(text)' has no scheme; write it like https://shop.example")
        }
        guard !parts[1].contains("/") else {
            throw .cors("origins: '\(text)' has a path; an origin ends with the host or its port")
        }
        let hasStar = parts[1].hasPrefix("*.")
        let (host, port) = HostPort.split(hasStar ? parts[1].dropFirst(2) : parts[1])
        guard Self.isHost(host, mayBeAddress: !hasStar) else {
            throw .cors(
                "origins: '\(text)' has no valid host; * can stand for the first labels, as in "
                    + "https://*.shop.example, and non-ASCII names are written as browsers send them, as in xn--mller-kva"
            )
        }
        var authority = String(host)
        if let port {
            guard let number = UInt16(port), number > 0 else {
                throw .cors("origins: '\(text)' has no valid port; give 1 to 65535, or none")
            }
            // Browsers omit the default port.
            let isDefault = scheme == "https" && number == 443 || scheme == "http" && number == 80
            if !isDefault { authority += ":\(number)" }
        }
        start = Array((hasStar ? "\(scheme)://" : "\(scheme)://\(authority)").utf8)
        end = hasStar ? Array(".\(authority)".utf8) : nil
    }

    var text: String { String(decoding: start + (end.map { [UInt8(ascii: "*")] + $0 } ?? []), as: UTF8.self) }

    func matches(_ origin: UnsafeRawBufferPointer) -> Bool {
        guard let end else { return origin.elementsEqual(start) }
        guard origin.count > start.count + end.count, origin.starts(with: start),
            origin.suffix(end.count).elementsEqual(end)
        else { return false }
        return Self.isName(origin[start.count..<(origin.count - end.count)])
    }

    private static func isScheme(_ text: Substring) -> Bool {
        text.first?.isLetter == true
            && text.utf8.allSatisfy { ASCII.isLetterOrDigit($0) || "+-.".utf8.contains($0) }
    }

    private static func isHost(_ text: Substring, mayBeAddress: Bool) -> Bool {
        guard text.hasPrefix("[") else { return isName(text.utf8) }
        return mayBeAddress && text.hasSuffix("]") && text.count > 3
            && text.utf8.dropFirst().dropLast().allSatisfy { ASCII.hexValue($0) != nil || ":.".utf8.contains($0) }
    }

    private static func isName(_ text: some Sequence<UInt8>) -> Bool {
        var previous = UInt8(ascii: ".")
        for byte in text {
            guard ASCII.isLetterOrDigit(byte) || "-_".utf8.contains(byte) || byte == UInt8(ascii: ".") else {
                return false
            }
            if byte == UInt8(ascii: "."), previous == byte { return false }
            previous = byte
        }
        return previous != UInt8(ascii: ".")
    }
}

extension ASCII {
    fileprivate static func isLetterOrDigit(_ byte: UInt8) -> Bool {
        isDigit(byte) || (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(lowercase(byte))
    }
}

extension GatewayError {
    static func cors(_ message: String) -> GatewayError { .invalid("CORS \(message)") }
}
