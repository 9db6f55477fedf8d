import ApusRPC
import ApusSecurity

/// The entity tag of a cart (RFC 9110, section 8.8.3).
///
/// It is a digest of products, quantities and prices rather than the version, which differs between replicas and ignores prices.
enum CartTag {
    /// The value must not change: clients keep tags, and one site checks those that another has sent.
    static func of(_ cart: CartAPI.CartResponse) -> String {
        let parts: [String] = cart.lines.map { $0.productID + " \($0.quantity) \($0.unitPrice.minorUnits)" }
        return "\"\(Secrets.digest(parts.count == 1 ? parts[0] : parts.sorted().joined(separator: ",")))\""
    }

    /// Returns the strong tags in the values of `If-Match` (section 13.1.1), or nil for `*` and for no values.
    ///
    /// - Throws: `Problem` 400.
    static func parse(ifMatch values: [String]) throws -> [String]? {
        guard !values.isEmpty else { return nil }
        let malformed = Problem.badRequest("If-Match must be * or a list of quoted entity tags.", field: "If-Match")
        let (quote, comma) = (UInt8(ascii: "\""), UInt8(ascii: ","))
        func isBlank(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }
        var (rest, tags) = (Array(values.joined(separator: ",").utf8)[...], [String]())
        if rest.filter({ !isBlank($0) }) == [UInt8(ascii: "*")] { return nil }
        while true {
            rest = rest.drop { isBlank($0) || $0 == comma }
            if rest.isEmpty { return tags }
            let isWeak = rest.starts(with: "W/".utf8)
            if isWeak { rest = rest.dropFirst(2) }
            let opaque = rest.dropFirst().prefix { $0 > 0x20 && $0 != 0x7F && $0 != quote }
            guard rest.first == quote, rest.dropFirst(opaque.count + 1).first == quote else { throw malformed }
            if !isWeak { tags.append(String(decoding: rest.prefix(opaque.count + 2), as: UTF8.self)) }
            rest = rest.dropFirst(opaque.count + 2).drop(while: isBlank)
            guard rest.first ?? comma == comma else { throw malformed }
        }
    }
}
