import ApusPatterns

/// The path of a request as Istio normalizes it, and the other ways in which a server may interpret it.
package struct RequestPath: Sendable {
    /// The path without the query. Unreserved characters are decoded, backslashes become slashes, and dot segments are
    /// resolved (RFC 3986, 6.2.2).
    package let normalized: String
    /// The query, without the question mark.
    package let query: Substring?
    /// Whether `normalized` differs from what was sent.
    package private(set) var isChanged = false
    /// The alternative interpretations of an ambiguous path; nil for nearly all requests.
    private(set) var readings: PathReadings?

    /// Returns nil if the target is not a path, or has a NUL, a fragment or a control character.
    package init?(_ target: String) {
        let mark = target.utf8.firstIndex(of: UInt8(ascii: "?"))
        query = mark.map { Substring(target.utf8[$0...].dropFirst()) }
        var sent = mark.map { String(Substring(target.utf8[..<$0])) } ?? target
        guard !sent.withUTF8(Self.isPlain) else {
            normalized = sent
            readings = sent.withUTF8 { PathReadings(UnsafeRawBufferPointer($0)) }
            return
        }
        guard let path = Self.withoutAuthority(Array(sent.utf8)),
            !PathReadings.decoded(path, where: { _ in true }).contains(0),
            !path.contains(where: { $0 <= 0x20 || $0 == 0x7F || $0 == UInt8(ascii: "#") })
        else { return nil }
        let base = PathReadings.resolved(PathReadings.segments(PathReadings.decoded(path, where: Self.isUnreserved)))
        // Decoding must not produce a new escape (`%%36%31`), which the server would decode again.
        guard PathReadings.decoded(base, where: Self.isUnreserved) == base else { return nil }
        normalized = String(decoding: base, as: UTF8.self)
        isChanged = !base.elementsEqual(sent.utf8)
        readings = base.withUnsafeBytes(PathReadings.init)
    }

    /// Returns whether the path needs no normalization. That includes `*`, the target of `OPTIONS`.
    private static func isPlain(_ path: UnsafeBufferPointer<UInt8>) -> Bool {
        guard path.first == .slash else { return path.elementsEqual("*".utf8) }
        var previous = UInt8.zero
        for byte in path {
            switch byte {
            case ...0x20, 0x7F, .percent, .backslash, UInt8(ascii: "#"), UInt8(ascii: ";"): return false
            case .slash, .dot: if previous == .slash { return false }
            default: break
            }
            previous = byte
        }
        return true
    }

    private static func withoutAuthority(_ target: [UInt8]) -> [UInt8]? {
        if target.first == .slash { return target }
        let start = target.prefix(8).map(\.lowercased)
        guard let scheme = ["http://", "https://"].first(where: { start.starts(with: $0.utf8) }) else { return nil }
        let path = target.dropFirst(scheme.utf8.count).drop { $0 != .slash && $0 != .backslash }
        return [.slash] + path.dropFirst()
    }

    private static func isUnreserved(_ byte: UInt8) -> Bool {
        byte.lowercased &- 0x61 < 26 || byte &- 0x30 < 10 || "-._~".utf8.contains(byte)
    }
}

extension UInt8 {
    static var slash: UInt8 { UInt8(ascii: "/") }
    static var backslash: UInt8 { UInt8(ascii: "\\") }
    static var dot: UInt8 { UInt8(ascii: ".") }
    static var percent: UInt8 { UInt8(ascii: "%") }

    var lowercased: UInt8 { self &- 0x41 < 26 ? self | 0x20 : self }
}
