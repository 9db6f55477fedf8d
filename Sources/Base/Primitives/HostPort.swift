/// A network address: `host:port`, `[::1]:80`, or `::1:80`, where the last colon begins the port.
public struct HostPort: Hashable, Sendable, CustomStringConvertible {
    /// A name or an IP address, without brackets.
    public var host: String
    /// 0 to 65535. Port 0 lets a listener choose a free port, and callers that connect reject it.
    public var port: Int

    /// Creates an address without validating it.
    public init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    /// - Parameters:
    ///   - defaultHost: allows `80` and `:80`.
    ///   - defaultPort: allows `host` and `[::1]`.
    public init?(_ text: String, defaultHost: String? = nil, defaultPort: Int? = nil) {
        let (name, digits) = defaultHost != nil && UInt16(text) != nil ? ("", text[...]) : Self.split(text[...])
        let bare = Self.unbracketed(name)
        guard let host = bare.isEmpty ? defaultHost : String(bare),
            let port = digits.map({ UInt16($0).map(Int.init) }) ?? defaultPort
        else { return nil }
        // A URL must not pass for a host.
        if bare == name, name.contains(":"), IPAddress(droppingZone: host) == nil { return nil }
        self.init(host: host, port: port)
    }

    public var description: String { "\(Self.bracketed(host)):\(port)" }

    /// Returns whether `text` is an IP address, or a name of ASCII letters, digits, `-`, `_` and dots.
    public static func isHost(_ text: String) -> Bool {
        let isIPv6 = text.contains(":")
        let signs = isIPv6 ? "-._:%" : "-._"
        guard text.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || signs.contains($0)) }) else {
            return false
        }
        if isIPv6 { return IPAddress(droppingZone: text) != nil }
        return (1...253).contains(text.utf8.count)
            && !text.split(separator: ".", omittingEmptySubsequences: false).dropLast().contains("")
    }

    /// Splits an authority without validating it. The host keeps its brackets.
    package static func split(_ authority: Substring) -> (host: Substring, port: Substring?) {
        guard authority.last != "]", let colon = authority.lastIndex(of: ":") else { return (authority, nil) }
        return (authority[..<colon], authority[colon...].dropFirst())
    }

    /// Returns a host as it is written before a port.
    package static func bracketed(_ host: String) -> String { host.contains(":") ? "[\(host)]" : host }

    package static func unbracketed(_ host: Substring) -> Substring {
        host.first == "[" && host.last == "]" ? host.dropFirst().dropLast() : host
    }
}
