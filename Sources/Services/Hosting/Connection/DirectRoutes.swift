import HTTPTypes
import HummingbirdCore

/// Recognizes the requests that can only reach a method of an `RPCService`, for `HostSettings.servesMethodsDirectly`.
///
/// Such a method neither watches its connection nor has its own timeout, so it can bypass Hummingbird's request loop.
struct DirectRoutes: Sendable {
    /// The paths of the routes that must not be served directly, split into segments and keyed by HTTP method.
    private var others: [Substring: [[Substring]]] = [:]

    /// - Parameter keys: the `RequestRules.key` of every route that must not be served directly.
    init(excluding keys: [String]) {
        for key in keys {
            let path: Substring = key.drop { $0 != "/" }
            others[key.prefix { $0 != " " }, default: []].append(path.split(separator: "/"))
        }
    }

    /// Returns true only if the request certainly matches none of the excluded routes.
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
