/// The environment variables that Kubernetes sets in every container for each service of the namespace, and Docker for
/// each link. They are named after the service, so that one called `shop` sets `SHOP_PORT=tcp://10.96.0.12:8080`, and
/// Docker `ETCD_NAME=/web/etcd`, too, for one called `etcd`.
package enum ServiceLinks {
    /// Returns `environment` without these variables.
    ///
    /// A variable `X_PORT` is a link when it holds an address with its protocol, and with it go `X_PORT_80_TCP…`,
    /// `X_SERVICE_HOST`, `X_SERVICE_PORT…`, `X_ENV_…`, and an `X_NAME` that begins with a slash.
    package static func removed(from environment: [String: String]) -> [String: String] {
        var links: Set<Substring> = []
        for (name, value) in environment {
            if name.hasSuffix("_PORT"), isAddress(value) { links.insert(name.dropLast(5)) }
            if name.hasSuffix("_SERVICE_HOST"), environment["\(name.dropLast(4))PORT"] != nil {
                links.insert(name.dropLast(13))
            }
        }
        return environment.filter { name, value in
            if name.hasSuffix("_PORT"), isAddress(value) { return false }
            if name.hasSuffix("_NAME"), value.hasPrefix("/"), links.contains(name.dropLast(5)) { return false }
            return !parts(of: name).contains { links.contains($0) }
        }
    }

    /// `tcp://10.96.0.12:8080`
    private static func isAddress(_ value: String) -> Bool {
        ["tcp://", "udp://", "sctp://"].contains { value.hasPrefix($0) }
    }

    /// Returns the possible service names, if `name` is one of a link's host, port or `ENV` variables.
    private static func parts(of name: String) -> [Substring] {
        var services: [Substring] = []
        for ending in ["_SERVICE_HOST", "_SERVICE_PORT"] where name.hasSuffix(ending) {
            services.append(name.dropLast(ending.count))
        }
        let words = name.split(separator: "_", omittingEmptySubsequences: false)
        for index in words.indices.dropFirst() {
            let rest = words[(index + 1)...]
            let isNamedPort = words[index] == "SERVICE" && rest.first == "PORT" && rest.count > 1
            let isNumberedPort =
                words[index] == "PORT" && rest.count >= 2 && UInt16(rest.first ?? "") != nil
                && ["TCP", "UDP", "SCTP"].contains(rest.dropFirst().first)
            if isNamedPort || isNumberedPort || words[index] == "ENV" {
                services.append(name[..<words[index - 1].endIndex])
            }
        }
        return services
    }
}
