import ApusPrimitives
import Foundation

/// A URL of Cassandra; docs/guides/data/cassandra.md has its forms. No error quotes it, since it may hold a password.
struct CassandraAddress: Sendable {
    private(set) var seeds: [HostPort] = []
    private(set) var login: (user: String, password: String)?
    private(set) var keyspace: String?
    private(set) var dataCenter: String?
    /// Whether other nodes than the seeds are used.
    private(set) var discovers = true
    let isSecure: Bool
    /// By the names of `tlsParameters`.
    private(set) var tls: [String: String] = [:]

    private static let tlsParameters = ["ssl_ca_certs", "ssl_certfile", "ssl_keyfile", "ssl_server_name"]

    init(_ url: String) throws(CassandraError) {
        // URLComponents knows only one host.
        let text = url.trimmingCharacters(in: .whitespacesAndNewlines.union(["\u{FEFF}"]))
        guard let separator = text.range(of: "://"), !text.contains("#") else { throw Self.malformed }
        let scheme = text[..<separator.lowerBound].lowercased()
        var authority = text[separator.upperBound...].prefix { $0 != "/" && $0 != "?" }
        let rest = text[authority.endIndex...]
        guard scheme == "cassandra" || scheme == "cassandras", !rest.contains("@") else { throw Self.malformed }
        isSecure = scheme == "cassandras"
        if let at = authority.lastIndex(of: "@") {
            guard let (user, password) = try Self.pair(authority[..<at], around: ":") else { throw Self.malformed }
            login = (user, password)
            authority = authority[at...].dropFirst()
        }
        seeds = try authority.split(separator: ",", omittingEmptySubsequences: false).map(Self.endpoint)
        let path = rest.prefix { $0 != "?" }
        if path.count > 1 {
            keyspace = path.dropFirst().trimmingCharacters(in: ["/"])
            guard keyspace?.isCQLName == true else {
                throw Self.invalid("a keyspace has 1 to 48 letters, digits and _")
            }
        }
        for parameter in rest[path.endIndex...].dropFirst().split(separator: "&") {
            guard let (name, value) = try Self.pair(parameter, around: "="), !value.isEmpty else {
                throw Self.invalid("a parameter has no value")
            }
            try set(name, value)
        }
    }

    private mutating func set(_ name: String, _ value: String) throws(CassandraError) {
        switch name {
        case "datacenter": dataCenter = value
        case "discover":
            guard let truth = Bool(value) else { throw Self.invalid("discover must be true or false") }
            discovers = truth
        case _ where isSecure && Self.tlsParameters.contains(name): tls[name] = value
        default:
            throw Self.invalid(
                "invalid parameter '\(name.prefix(40))': use datacenter, discover; with cassandras "
                    + Self.tlsParameters.joined(separator: ", "))
        }
    }

    private static func endpoint(_ item: Substring) throws(CassandraError) -> HostPort {
        guard let parts = URLComponents(string: "cassandra://\(item.trimmingCharacters(in: .whitespaces))"),
            let host = parts.host, !host.isEmpty, (1...65_535).contains(parts.port ?? 1),
            parts.port != nil || !item.contains(":") || item.hasSuffix("]")
        else { throw invalid("expected host:port, with a port of 1 to 65535") }
        return HostPort(host: host.trimmingCharacters(in: ["[", "]"]), port: parts.port ?? 9_042)
    }

    private static func pair(_ text: Substring, around mark: Character) throws(CassandraError) -> (String, String)? {
        guard let index = text.firstIndex(of: mark) else { return nil }
        guard let left = text[..<index].removingPercentEncoding,
            let right = text[index...].dropFirst().removingPercentEncoding
        else { throw invalid("write a percent sign as %25") }
        return (left, right)
    }

    private static let malformed = invalid(
        "expected cassandra://user:password@host:9042/keyspace or cassandras://; percent-encode special characters")

    private static func invalid(_ text: String) -> CassandraError {
        CassandraError(.invalid, "not a URL of Cassandra: \(text)")
    }
}

extension StringProtocol {
    var isCQLName: Bool {
        (1...48).contains(count) && allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") }
    }
}
