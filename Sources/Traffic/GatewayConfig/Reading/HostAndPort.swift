import NIOCore

/// `host`, `host:port` or `[IPv6]:port`.
struct HostAndPort {
    var host: String
    var port: Int?

    static func isHost(_ text: String) -> Bool {
        if text.contains(":") { return (try? SocketAddress(ipAddress: text, port: 0)) != nil }
        return (1...253).contains(text.utf8.count) && !text.hasPrefix(".") && !text.contains("..")
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) }
    }
}

extension HostAndPort {
    init?(_ text: String) {
        host = text
        if !text.hasSuffix("]"), let colon = text.lastIndex(of: ":") {
            guard let number = UInt16(text[colon...].dropFirst()) else { return nil }
            (host, port) = (String(text[..<colon]), Int(number))
        }
        if host.contains(":") {
            guard host.hasPrefix("["), host.hasSuffix("]") else { return nil }
            host = String(host.dropFirst().dropLast())
        }
        guard Self.isHost(host) else { return nil }
    }
}
