import ApusPrimitives
import Foundation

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
    /// Nil for plaintext.
    private(set) var tls: RedisTLS?
    private(set) var speaksRESP3 = true
    private(set) var clientName: String?
    private(set) var timeout: Duration?
    private(set) var connectTimeout: Duration?
    private(set) var maxConnections: Int?

    /// Parameters that tune other clients, and change neither the server that is reached nor the security of the connection.
    private static let ignoredParameters: Set<String> = [
        "client_capa_redirect", "decode_responses", "encoding", "encoding_errors", "family", "health_check_interval",
        "legacy_responses", "lib_name", "lib_version", "retry_on_error", "retry_on_timeout", "socket_keepalive",
        "socket_read_size", "timeout",
    ]
    private static let maxTimeoutSeconds: Double = 86_400

    init(_ url: String) throws(RedisError) {
        // URLComponents knows only one host.
        let text: String = url.trimmingCharacters(in: .whitespacesAndNewlines.union(["\u{FEFF}"]))
            .replacing(/^(?i)unix:\/(?!\/)/, with: "unix:///")
        guard let separator = text.range(of: "://"), !text.contains("#") else { throw Self.malformed }
        let scheme = text[..<separator.lowerBound].lowercased().replacing(/^valkey/, with: "redis")
        let rest = text[separator.upperBound...].split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        var authority = rest[0].prefix { $0 != "/" }
        var path = rest[0].dropFirst(authority.count).split(separator: "/")
        guard !rest[0].dropFirst(authority.count).contains("@") || scheme.hasSuffix("unix") else {
            throw Self.malformed
        }
        var userInfo: [String] = []
        if let at = authority.lastIndex(of: "@") {
            userInfo = try authority[..<at].split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(
                Self.decode)
            authority = authority[authority.index(after: at)...]
        }
        if scheme.hasPrefix("rediss") { tls = RedisTLS() }
        switch scheme {
        case "redis", "rediss":
            seeds = try Self.endpoints(authority, usualPort: 6_379)
        case "redis+sentinel", "rediss+sentinel":
            seeds = try Self.endpoints(authority, usualPort: 26_379)
            guard !path.isEmpty else {
                throw .invalidURL("name the primary, as in redis+sentinel://host:26379/mymaster")
            }
            service = try Self.decode(path.removeFirst())
        case "unix", "redis+unix":
            guard authority.isEmpty, !path.isEmpty else {
                throw .invalidURL("expected a path, as in unix:///run/redis.sock")
            }
            seeds = [RedisEndpoint(host: try Self.decode(rest[0].drop { $0 != "/" }), port: 0)]
            path = []
        default: throw Self.malformed
        }
        if !path.isEmpty { try set("db", path.joined(separator: "/")) }
        try set(query: rest.dropFirst().joined())
        // A single word is the password, as redis-cli reads it, unless the query has that.
        if userInfo.count == 1 { userInfo.insert("", at: login.password == nil ? 0 : 1) }
        if let user = userInfo.first, !user.isEmpty { login.user = user }
        if let password = userInfo.last, !password.isEmpty || login.password == nil { login.password = password }
    }

    private mutating func set(query: String) throws(RedisError) {
        var parameters: [(name: String, value: String)] = []
        for parameter in query.split(separator: "&") {
            let parts: [Substring] = parameter.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            // This is usually the rest of a password that has a question mark.
            guard parts.count == 2, !parts[0].contains("@") else { throw Self.malformed }
            let isFormField: Bool = parts[0] == "username" || parts[0] == "password"
            let value: String = try Self.decode(isFormField ? parts[1].replacing("+", with: " ") : parts[1])
            if !value.isEmpty { parameters.append((try Self.decode(parts[0]), value)) }
        }
        // These come first, because they decide whether the other TLS parameters are valid.
        for (name, value) in parameters where name == "ssl" || name == "tls" {
            let isOn: Bool = try Self.flag(name, value)
            guard isOn || tls == nil else { throw .invalidURL("\(name)=false contradicts the scheme") }
            if isOn { tls = RedisTLS() }
        }
        for (name, value) in parameters where name != "ssl" && name != "tls" { try set(name, value) }
    }

    private mutating func set(_ name: String, _ value: String) throws(RedisError) {
        switch name {
        case "db": database = try Self.number("the database", value, from: 0)
        case "protocol":
            guard value == "2" || value == "3" else { throw .invalidURL("the protocol must be 2 or 3") }
            speaksRESP3 = value == "3"
        case "client_name": clientName = value
        case "username": login.user = value
        case "password": login.password = value
        case "sentinel_username" where service != nil: sentinelLogin.user = value
        case "sentinel_password" where service != nil: sentinelLogin.password = value
        case "socket_timeout": timeout = try Self.seconds(name, value)
        case "socket_connect_timeout": connectTimeout = try Self.seconds(name, value)
        case "max_connections": maxConnections = try Self.number(name, value, from: 1)
        case _ where Self.ignoredParameters.contains(name): break
        default:
            var candidate: RedisTLS = tls ?? RedisTLS()
            guard try candidate.set(name, value) else {
                throw .invalidURL(
                    "the parameter '\(name.prefix(40))' is not supported; see docs/guides/data/redis.md#urls")
            }
            guard tls != nil else { throw .invalidURL("\(name) works only with rediss:// or valkeys://") }
            tls = candidate
        }
    }

    /// Accepts the spellings of redis-py.
    static func flag(_ name: String, _ value: String) throws(RedisError) -> Bool {
        if ["1", "t", "true", "y", "yes"].contains(value.lowercased()) { return true }
        if ["0", "f", "false", "n", "no"].contains(value.lowercased()) { return false }
        throw .invalidURL("\(name) must be true or false")
    }

    private static func number(_ name: String, _ value: String, from least: Int) throws(RedisError) -> Int {
        guard let number = Int(value), number >= least else {
            throw .invalidURL("\(name) must be a number from \(least)")
        }
        return number
    }

    private static func seconds(_ name: String, _ value: String) throws(RedisError) -> Duration {
        guard let seconds = Double(value), seconds > 0, seconds <= maxTimeoutSeconds else {
            throw .invalidURL("\(name) must be more than 0 and at most \(Int(maxTimeoutSeconds)) seconds")
        }
        return .seconds(seconds)
    }

    private static func endpoints(_ list: Substring, usualPort: Int) throws(RedisError) -> [RedisEndpoint] {
        try list.split(separator: ",", omittingEmptySubsequences: false).map { item throws(RedisError) in
            // As in redis-py, the only host may be left out.
            let item: Substring = !list.contains(",") && item.prefix { $0 != ":" }.isEmpty ? "localhost" + item : item
            guard let parts = URLComponents(string: "redis://\(item.trimmingCharacters(in: .whitespaces))"),
                let host = parts.host, !host.isEmpty, (1...65_535).contains(parts.port ?? 1),
                parts.port != nil || !item.contains(":") || item.hasSuffix("]")
            else {
                throw .invalidURL(
                    "expected host:port, with a port of 1 to 65535; percent-encode special characters in a password")
            }
            return RedisEndpoint(host: host.trimmingCharacters(in: ["[", "]"]), port: parts.port ?? usualPort)
        }
    }

    /// As in Python, a percent sign that does not start an escape stands for itself.
    private static func decode(_ text: Substring) throws(RedisError) -> String {
        guard let decoded = String(text).replacing(/%(?![0-9A-Fa-f]{2})/, with: "%25").removingPercentEncoding else {
            throw .invalidURL("write a percent sign as %25")
        }
        return decoded
    }

    private static let malformed: RedisError = .invalidURL(
        "expected redis://user:password@host:6379/0?name=value, rediss://, valkey://, valkeys://, redis+sentinel:// or "
            + "unix://; percent-encode special characters")
}

extension RedisError {
    static func invalidURL(_ text: String) -> RedisError { RedisError(.invalid, "not a URL of Redis: \(text)") }
}
