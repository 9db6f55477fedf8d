import HTTPTypes
import HummingbirdCore

/// Recognizes the requests that can only reach a declared method, for `HostSettings.servesMethodsDirectly`.
///
/// They can bypass Hummingbird's loop, because such a method neither observes its connection nor has its own timeout.
struct DirectRoutes: Sendable {
    /// The paths of all other routes, by their method.
    private var others: [Substring: [[Substring]]] = [:]

    /// - Parameter keys: the `RequestRules.key` of every other route.
    init(excluding keys: [String]) {
        for key in keys {
            let path: Substring = key.drop { $0 != "/" }
            others[key.prefix { $0 != " " }, default: []].append(path.split(separator: "/"))
        }
    }

    /// Returns true only if the request certainly matches none of the other routes.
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
