import ApusPrimitives
import Foundation

/// Where one server listens.
struct RedisEndpoint: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// With the port 0, the path of a Unix socket.
    let host: String
    let port: Int

    var description: String { port == 0 ? host : HostPort(host: host, port: port).description }

    static func < (left: Self, right: Self) -> Bool { (left.host, left.port) < (right.host, right.port) }
}

/// A URL of Redis; docs/guides/data/redis.md has its forms. No error quotes it, since it may hold a password.
struct RedisAddress: Sendable {
    struct Login: Sendable {
        var user: String?
        var password: String?
    }

    /// The server, some nodes of a cluster, or the sentinels.
    private(set) var seeds: [RedisEndpoint] = []
    /// The name by which the sentinels know the primary; nil without sentinels.
    private(set) var service: String?
    private(set) var login = Login()
    private(set) var sentinelLogin = Login()
    private(set) var database = 0
    private(set) var isSecure = false
    private(set) var speaksRESP3 = true
    private(set) var clientName: String?
    /// By the names of `fileParameters`.
    private(set) var files: [String: String] = [:]

    private static let fileParameters = ["ssl_ca_certs", "ssl_certfile", "ssl_keyfile"]

    init(_ url: String) throws(RedisError) {
        // URLComponents knows only one host.
        let text = url.trimmingCharacters(in: .whitespacesAndNewlines.union(["\u{FEFF}"]))
        guard let separator = text.range(of: "://"), !text.contains("#") else { throw Self.malformed }
        let scheme = text[..<separator.lowerBound].lowercased()
        let rest = text[separator.upperBound...].split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        var authority = rest[0].prefix { $0 != "/" }
        var path = rest[0].dropFirst(authority.count).split(separator: "/")
        guard !rest[0].dropFirst(authority.count).contains("@") || scheme.hasSuffix("unix") else {
            throw Self.malformed
        }
        if let at = authority.lastIndex(of: "@") {
            let parts = try authority[..<at].split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(
                Self.decode)
            // As redis-cli reads it, a single word is the password.
            login = parts.count == 1 ? Login(password: parts[0]) : Login(user: parts[0], password: parts[1])
            authority = authority[authority.index(after: at)...]
        }
        isSecure = scheme.hasPrefix("rediss")
        switch scheme {
        case "redis", "rediss":
            seeds = try Self.endpoints(authority, usualPort: 6_379)
        case "redis+sentinel", "rediss+sentinel":
            seeds = try Self.endpoints(authority, usualPort: 26_379)
            guard !path.isEmpty else {
                throw Self.invalid("name the primary, as in redis+sentinel://host:26379/mymaster")
            }
            service = try Self.decode(path.removeFirst())
        case "unix", "redis+unix":
            guard authority.isEmpty, !path.isEmpty else {
                throw Self.invalid("expected a path, as in unix:///run/redis.sock")
            }
            seeds = [RedisEndpoint(host: try Self.decode(rest[0].drop { $0 != "/" }), port: 0)]
            path = []
        default: throw Self.malformed
        }
        if !path.isEmpty { try set("db", path.joined(separator: "/")) }
        for parameter in rest.dropFirst().joined().split(separator: "&") {
            let parts = try String(parameter).split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(
                Self.decode)
            try set(parts[0], parts.count == 2 ? parts[1] : nil)
        }
    }

    private mutating func set(_ name: String, _ value: String?) throws(RedisError) {
        switch (name, value) {
        case ("db", let value?):
            guard let number = Int(value), number >= 0 else {
                throw Self.invalid("the database must be a number from 0")
            }
            database = number
        case ("protocol", let value?):
            guard value == "2" || value == "3" else { throw Self.invalid("the protocol must be 2 or 3") }
            speaksRESP3 = value == "3"
        case ("client_name", let value?): clientName = value
        case ("sentinel_username", let value?) where service != nil: sentinelLogin.user = value
        case ("sentinel_password", let value?) where service != nil: sentinelLogin.password = value
        case (_, let value?) where isSecure && Self.fileParameters.contains(name): files[name] = value
        default:
            let shown = value == nil ? "without a value" : "'\(name.prefix(40))'"
            throw Self.invalid(
                "invalid parameter \(shown): use db, protocol, client_name; with rediss ssl_ca_certs, ssl_certfile, "
                    + "ssl_keyfile; with sentinels sentinel_username, sentinel_password")
        }
    }

    private static func endpoints(_ list: Substring, usualPort: Int) throws(RedisError) -> [RedisEndpoint] {
        try list.split(separator: ",", omittingEmptySubsequences: false).map { item throws(RedisError) in
            guard let parts = URLComponents(string: "redis://\(item.trimmingCharacters(in: .whitespaces))"),
                let host = parts.host, !host.isEmpty, (1...65_535).contains(parts.port ?? 1),
                parts.port != nil || !item.contains(":") || item.hasSuffix("]")
            else {
                throw invalid(
                    "expected host:port, with a port of 1 to 65535; percent-encode special characters in a password")
            }
            return RedisEndpoint(host: host.trimmingCharacters(in: ["[", "]"]), port: parts.port ?? usualPort)
        }
    }

    private static func decode(_ text: Substring) throws(RedisError) -> String {
        guard let decoded = String(text).removingPercentEncoding else { throw invalid("write a percent sign as %25") }
        return decoded
    }

    private static let malformed = invalid(
        "expected redis://user:password@host:6379/0, rediss://, redis+sentinel:// or unix://; percent-encode special characters"
    )

    private static func invalid(_ text: String) -> RedisError { RedisError(.invalid, "not a URL of Redis: \(text)") }
}
