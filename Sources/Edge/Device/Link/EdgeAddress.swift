package import ApusFleet

/// `host:port` or `[::1]:port`.
package struct EdgeAddress: Sendable, CustomStringConvertible {
    package let host: String
    package let port: Int
    package let description: String

    package init(_ text: String) throws(EdgeError) {
        let colon = text.lastIndex(of: ":") ?? text.startIndex
        let name = text[..<colon]
        let isBracketed = name.hasPrefix("[") && name.hasSuffix("]")
        let host = isBracketed ? name.dropFirst().dropLast() : name
        let signs = isBracketed ? ":." : "-._"
        guard let port = UInt16(text[colon...].dropFirst()), !host.isEmpty,
            host.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || signs.contains($0)) })
        else { throw EdgeError(.invalid, "'\(text)' is not host:port, such as 10.0.0.5:7600") }
        (self.host, self.port, description) = (String(host), Int(port), text)
    }

    package static func list(_ texts: [String]) throws(EdgeError) -> [EdgeAddress] {
        guard !texts.isEmpty else { throw EdgeError(.invalid, "the address of the next tier is missing") }
        return try texts.map { text throws(EdgeError) in
            let address = try EdgeAddress(text)
            guard address.port > 0 else { throw EdgeError(.invalid, "'\(text)': nothing listens on port 0") }
            return address
        }
    }
}
