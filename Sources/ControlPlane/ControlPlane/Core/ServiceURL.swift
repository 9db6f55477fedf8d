import ApusPrimitives

/// A member's URL in etcd's notation: `http://host:port`, `https://host:port`, `unix://path` or `unixs://path`.
package struct ServiceURL: Hashable, Sendable, CustomStringConvertible {
    package enum Scheme: String, Sendable {
        case http
        case https
        case unix
        case unixs

        /// Whether the scheme uses TLS.
        package var isSecure: Bool { self == .https || self == .unixs }
    }

    package let scheme: Scheme
    /// The host name or IP address, without the brackets of an IPv6 address. For a Unix socket, it is the path.
    package let host: String
    /// The TCP port, from 0 to 65,535. It is 0 for a Unix socket.
    package let port: Int
    /// The original text, trimmed and with the scheme in lower case.
    package let description: String

    package var isUnix: Bool { scheme == .unix || scheme == .unixs }

    /// The URL's `host:port`, with an IPv6 address in brackets. For a Unix socket, it is the path.
    package var authority: String {
        isUnix ? host : HostPort(host: host, port: port).description
    }

    /// - Throws: `ControlPlaneError` `.badSettings`, with etcd's message, for an invalid URL.
    package init(_ text: String) throws(ControlPlaneError) {
        let text = text.trimming { $0 == " " || $0 == "\t" || $0 == "\n" || $0 == "\r" }
        guard let (name, rest) = text.split(at: "://"), let scheme = Scheme(rawValue: name.lowercased()) else {
            throw .badSettings("URL scheme must be http, https, unix, or unixs: \(text)")
        }
        self.scheme = scheme
        description = "\(scheme.rawValue)://\(rest)"
        if scheme == .unix || scheme == .unixs {
            guard !rest.isEmpty else { throw .badSettings("URL of a Unix socket has no path: \(text)") }
            (host, port) = (rest, 0)
            return
        }
        let end = rest.firstIndex { $0 == "/" || $0 == "?" || $0 == "#" } ?? rest.endIndex
        guard let (host, port) = Self.split(String(rest[..<end])) else {
            throw .badSettings("URL address does not have the form \"host:port\": \(text)")
        }
        guard end == rest.endIndex else { throw .badSettings("URL must not contain a path: \(text)") }
        (self.host, self.port) = (host, port)
    }

    /// Parses a comma-separated list of URLs. It tolerates trailing commas, and a slash at the end of a URL.
    package static func list(_ text: String) throws(ControlPlaneError) -> [ServiceURL] {
        var urls: [ServiceURL] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let part = String(part).trimming { $0.isWhitespace }
            if part.isEmpty, !urls.isEmpty { continue }
            let isPath = part.lowercased().hasPrefix("unix")
            urls.append(try ServiceURL(part.hasSuffix("/") && !isPath ? String(part.dropLast()) : part))
        }
        return urls
    }

    private static func split(_ authority: String) -> (host: String, port: Int)? {
        guard let colon = authority.lastIndex(of: ":") else { return nil }
        let digits = authority[authority.index(after: colon)...]
        guard !digits.isEmpty, digits.utf8.allSatisfy({ (48...57).contains($0) }), let port = Int(digits),
            port <= 65_535
        else { return nil }
        let host = authority[..<colon]
        if host.hasPrefix("[") {
            guard host.hasSuffix("]"), host.count > 2 else { return nil }
            return (String(host.dropFirst().dropLast()), port)
        }
        guard !host.contains(":"), !host.contains("@"), !host.contains("[") else { return nil }
        return (String(host), port)
    }
}

extension String {
    fileprivate func split(at separator: String) -> (String, String)? {
        guard let found = firstRange(of: separator) else { return nil }
        return (String(self[..<found.lowerBound]), String(self[found.upperBound...]))
    }

    fileprivate func trimming(_ isBlank: (Character) -> Bool) -> String {
        var text = drop(while: isBlank)
        while let last = text.last, isBlank(last) { text.removeLast() }
        return String(text)
    }
}
