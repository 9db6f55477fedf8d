import HTTPTypes
import HummingbirdCore

/// Decides which requests may skip Hummingbird's per-connection request loop and go straight to their handler. Used
/// only if `HostSettings.servesMethodsDirectly` is set.
///
/// RPC methods do not need the loop, but other HTTP handlers may rely on it to detect a closed connection. A request
/// that could match a non-RPC route therefore always goes through the loop.
struct DirectRoutes: Sendable {
    /// The path patterns of the routes that need Hummingbird's request loop, split into segments, by HTTP method.
    private var others: [Substring: [[Substring]]] = [:]

    /// - Parameter keys: the routes that need Hummingbird's request loop, each in the form `GET /users/*`.
    init(excluding keys: [String]) {
        for key in keys {
            let path: Substring = key.drop { $0 != "/" }
            others[key.prefix { $0 != " " }, default: []].append(path.split(separator: "/"))
        }
    }

    /// Returns whether the request may bypass Hummingbird's request loop. Returns false if the request could match one
    /// of the routes that need that loop (`others`). A path with a `%` escape is not decoded here, so it is assumed to
    /// match if `others` has any route for the request's method.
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
