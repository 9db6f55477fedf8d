import HTTPTypes
import HummingbirdCore

/// Decides which requests may bypass Hummingbird's request loop when `HostSettings.servesMethodsDirectly` is set.
///
/// Ordinary handlers can depend on that loop to notice a closed connection, whereas RPC methods never do. So a request
/// bypasses the loop unless it could match the route of an ordinary handler.
struct DirectRoutes: Sendable {
    /// The path patterns of the routes that need Hummingbird's request loop, split into segments, by HTTP method.
    private var others: [Substring: [[Substring]]] = [:]

    /// - Parameter keys: the `RequestRules.key` of every route that needs Hummingbird's request loop.
    init(excluding keys: [String]) {
        for key in keys {
            let path: Substring = key.drop { $0 != "/" }
            others[key.prefix { $0 != " " }, default: []].append(path.split(separator: "/"))
        }
    }

    /// Returns true if the request matches no route in `others`, and so may bypass Hummingbird's request loop. A path
    /// with a `%` escape counts as matching any route of its method, because the decoded path might match.
    func contains(_ head: HTTPRequest) -> Bool {
        guard let patterns = others[head.method == .head ? "GET" : head.method.rawValue[...]] else { return true }
        let path: String = URI(head.path ?? "").path
        guard !path.utf8.contains(UInt8(ascii: "%")) else { return false }
        let segments: [Substring] = path.split(separator: "/")
        return !patterns.contains { pattern in
            (pattern.count == segments.count || pattern.contains("**"))
                && zip(pattern.prefix { $0 != "**" }, segments).allSatisfy {
                    $0 == $1 || $0.contains { "*{".contains($0) }
                }
        }
    }
}
