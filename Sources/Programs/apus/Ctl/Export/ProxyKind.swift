import ArgumentParser

enum ProxyKind: String, CaseIterable, ExpressibleByArgument {
    case nginx
    case haproxy

    private static let haproxyMaxWeight = 256

    /// The names of the blocks in what `block` wrote.
    func names(in text: String) -> [String] {
        let keyword = self == .nginx ? "upstream " : "backend "
        return text.split(whereSeparator: \.isNewline).filter { $0.hasPrefix(keyword + Upstream.namePrefix) }
            .map { String($0.dropFirst(keyword.count).prefix { !$0.isWhitespace }) }
    }

    func servedNames(in text: String) -> [String] {
        text.split(separator: "\n\n").filter { $0.contains(" weight") }.flatMap { names(in: String($0)) }
    }

    func block(_ upstream: Upstream, directives: [String]) -> String {
        func indented(_ lines: [String]) -> String { lines.map { "    \($0)\n" }.joined() }
        switch self {
        case .nginx:
            return "upstream \(upstream.name) {\n" + indented(directives + Self.nginxServers(upstream.servers)) + "}\n"
        case .haproxy:
            return "backend \(upstream.name)\n"
                + indented(Self.haproxyDefaults + directives + Self.haproxyServers(upstream.servers))
        }
    }

    private static func nginxServers(_ servers: [Upstream.Server]) -> [String] {
        // nginx rejects an upstream without a server.
        guard !servers.isEmpty else { return ["server 127.0.0.1:1 down;"] }
        return servers.map { "server \($0.address) weight=\($0.weight) fail_timeout=2s;" }
    }

    /// A killed instance stays registered until its lease expires. Unlike nginx, HAProxy needs settings to skip it.
    private static let haproxyDefaults = [
        "mode http", "balance roundrobin", "retries 5", "option redispatch 1", "retry-on conn-failure empty-response",
        "http-request disable-l7-retry unless { method GET HEAD OPTIONS PUT DELETE }",
        "default-server check inter 10s downinter 1s observe layer4 error-limit 1 on-error mark-down",
    ]

    private static func haproxyServers(_ servers: [Upstream.Server]) -> [String] {
        let heaviest = servers.reduce(haproxyMaxWeight) { max($0, $1.weight) }
        return servers.map { server in
            let name = server.address.filter { $0 != "[" && $0 != "]" }
            return "server \(name) \(server.address) weight \(max(1, server.weight * haproxyMaxWeight / heaviest))"
        }
    }
}
