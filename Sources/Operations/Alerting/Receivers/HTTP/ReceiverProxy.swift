import ApusDocuments
import ApusPrimitives
import ApusText
import AsyncHTTPClient
import Foundation
import NIOHTTP1

struct ReceiverProxy: Sendable {
    private typealias Server = HTTPClient.Configuration.Proxy

    static let fields: [String] = ["proxy_url", "no_proxy", "proxy_from_environment", "proxy_connect_header"]

    private var servers: [String: Server] = [:]
    private var exceptions: [String] = []

    init(_ fields: PolicyFields) throws {
        var headers: HTTPHeaders = [:]
        for (name, node) in try fields["proxy_connect_header"]?.entries() ?? [] {
            for value in try node.strings() { headers.add(name: name, value: value) }
        }
        var excluded: String? = try fields["no_proxy"]?.string()
        if let node = fields.nonEmpty("proxy_url") {
            let server: Server = try Self.server(node.string(), headers: headers, from: node)
            servers = ["http": server, "https": server]
        } else if let node = fields["proxy_from_environment"], try node.bool() {
            let environment: [String: String] = ProcessInfo.processInfo.environment.filter { !$0.value.isEmpty }
            for scheme in ["http", "https"] {
                guard let url = environment["\(scheme.uppercased())_PROXY"] ?? environment["\(scheme)_proxy"] else {
                    continue
                }
                servers[scheme] = try Self.server(
                    url.contains("://") ? url : "http://\(url)", headers: headers, from: node)
            }
            excluded = "localhost,127.0.0.0/8,::1," + (environment["NO_PROXY"] ?? environment["no_proxy"] ?? "")
        }
        exceptions = excluded?.split(separator: ",").map { $0.trimmed.lowercased() } ?? []
    }

    func server(for url: URLComponents) -> HTTPClient.Configuration.Proxy? {
        let host: String = String(HostPort.unbracketed((url.host ?? "").lowercased()[...]))
        let isExcluded: Bool = exceptions.contains { entry in
            if entry == "*" || entry == host || entry == url.port.map({ "\(host):\($0)" }) { return true }
            if let block = AddressBlock(entry), let address = IPAddress(host) { return block.contains(address) }
            return host.hasSuffix(".\(entry.drop { $0 == "*" || $0 == "." })")
        }
        return isExcluded ? nil : servers[url.scheme?.lowercased() ?? ""]
    }

    private static func server(_ url: String, headers: HTTPHeaders, from node: PolicyNode) throws -> Server {
        guard let parts = URLComponents(string: url), let host = parts.host,
            parts.scheme == "http" || parts.scheme == "socks5" && parts.user == nil
        else { throw node.error("expected a proxy like http://user:password@host:3128 or socks5://host:1080") }
        guard parts.scheme == "http" else { return .socksServer(host: host, port: parts.port ?? 1080) }
        var server: Server = .server(
            host: host, port: parts.port ?? 80,
            authorization: parts.user.map { .basic(username: $0, password: parts.password ?? "") })
        server.connectHeaders = headers
        return server
    }
}
