import ApusDocuments
import ApusGateway
import ApusHTTP
import ApusPatterns
import ApusPrimitives
import ApusTraffic

extension PolicyNode {
    private static let framingHeaders: Set = [
        "connection", "content-length", "expect", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade",
    ]

    func port() throws -> Int { try int(in: 1...65_535) }
    func status() throws -> Int { try int(in: 200...599) }
    func weight() throws -> Int { try int(in: 0...1_000_000) }
    func scheme() throws -> String { try choice(["http": "http", "https": "https"]) }
    func redirectStatus() throws -> Int { try choice(["301": 301, "302": 302, "303": 303, "307": 307, "308": 308]) }
    func token() throws -> String { try value("a name without spaces or separators") { $0.isToken ? $0 : nil } }

    func method() throws -> String {
        try value("a method in upper case") { $0.isToken && $0 == $0.uppercased() ? $0 : nil }
    }

    func hostName() throws -> String {
        try value("a host name without scheme, port or path") { HostPort.isHost($0) ? $0.lowercased() : nil }
    }

    func hostPattern() throws -> HostPattern {
        try value("a host like shop.example or *.shop.example", HostPattern.init(validating:))
    }

    /// - Parameter text: the value after its variables are replaced.
    func authority(_ text: String? = nil) throws -> String {
        try value("a host with an optional port") { written in
            let text = text ?? written
            guard let host = HostPort(text, defaultPort: 80)?.host, HostPort.isHost(host) else { return nil }
            return text.hasPrefix(HostPort.bracketed(host)) ? text : nil
        }
    }

    func absolutePath() throws -> String {
        try value("a path that starts with /") { $0.hasPrefix("/") ? $0 : nil }
    }

    /// Reads the text that a rewrite or redirect puts into a URL.
    func urlText() throws -> String {
        try value("a path with spaces and non-ASCII characters percent-encoded") {
            $0.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) ? $0 : nil
        }
    }

    func regex() throws -> LinearRegex { try regex(string()) }

    func regex(_ pattern: String) throws -> LinearRegex {
        do { return try LinearRegex(pattern) } catch { throw self.error("invalid regular expression: \(error)") }
    }

    func headerValue() throws -> String {
        let text = try string()
        guard text.isHeaderValue else {
            throw error("a header value cannot contain line breaks or control characters")
        }
        return text
    }

    func editableHeader(_ name: String) throws -> String {
        guard name.isToken else { throw error("\(name.debugDescription) is not a header name") }
        guard !Self.framingHeaders.contains(name.lowercased()), name.lowercased() != "host" else {
            throw error("the gateway manages the header \(name) itself")
        }
        return name.lowercased()
    }

    /// Adds this node's file and line to a `GatewayError`.
    func locating<Result>(_ make: () throws -> Result) throws -> Result {
        do { return try make() } catch let invalid as GatewayError { throw error(invalid.description) }
    }
}

extension HostPattern {
    init?(validating text: String) {
        guard text == "*" || HostPort.isHost(String(text.trimmingPrefix("*."))) else { return nil }
        self.init(HostPort.bracketed(text))
    }
}

extension HeaderChanges {
    /// Setting `Host` replaces the authority.
    mutating func set(_ name: String, to node: PolicyNode, _ syntax: HeaderSyntax) throws {
        let isHost = ["host", ":authority"].contains(name.lowercased())
        let header = try syntax.header(named: isHost ? "host" : node.editableHeader(name), node)
        if isHost, header.template == nil { authority = try node.authority(header.value) } else { set.append(header) }
    }
}

extension String {
    var isHeaderValue: Bool { utf8.allSatisfy(ASCII.isFieldValue) }
}
