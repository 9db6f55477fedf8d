import ApusAuthorization
import ApusHTTP
import ApusPatterns

/// A path pattern of a policy, in the form in which a sidecar passes it on to an Apus host; see `GatewayRules`.
struct GuardedPath: Sendable {
    private static let methods = ["GET", "POST", "PUT", "PATCH", "DELETE"]

    /// A path that the pattern matches, and that is unlikely to match a narrower one.
    private let sample: String
    private let path: RequestPath
    private let rule: GatewayRulesHeader.Rule

    /// Returns the patterns of a policy, the longest first.
    static func all(of authorizer: Authorizer) -> [GuardedPath] {
        authorizer.pathPatterns.compactMap(GuardedPath.init).sorted { $0.sample.utf8.count > $1.sample.utf8.count }
    }

    private init?(_ pattern: ValuePattern) {
        let literals = pattern.literals
        var text = Array(literals.joined(separator: "~".utf8))
        if text.first == UInt8(ascii: "~") { text.insert(UInt8(ascii: "/"), at: 0) }
        sample = String(decoding: text, as: UTF8.self).replacing(" ", with: "%20")
        guard let path = RequestPath(sample) else { return nil }
        self.path = path
        let parts = literals.map { PathReadings.decoded($0) }
        switch pattern {
        case .exact: rule = .init(isAllowed: false, kind: .exact, path: parts[0])
        case .prefix: rule = .init(isAllowed: false, kind: .prefix, path: parts[0])
        default:
            let escaped = parts.map {
                $0.flatMap { #"\.+*?()|[]{}^$"#.utf8.contains($0) ? [UInt8(ascii: "\\"), $0] : [$0] }
            }
            rule = .init(isAllowed: false, kind: .regex, path: Array(escaped.joined(separator: ".*".utf8)))
        }
    }

    /// Returns the header's rules for the caller in `facts`: the denied methods of this path, then the allowed ones.
    ///
    /// - Parameter namesMethod: whether the path of the request names the method, as in gRPC.
    func rules(for facts: RequestFacts, namesMethod: Bool, by enforcement: Enforcement) -> [GatewayRulesHeader.Rule] {
        var (denied, allowed) = (rule, rule)
        allowed.isAllowed = true
        denied.methods = Self.methods.filter { method in
            var request = facts.request
            request.http?.method = method
            let probe = RequestFacts(
                request, path: path, admission: facts.admission, trustedProxies: facts.trustedProxies)
            return enforcement.denial(of: [(probe, true)] + (namesMethod ? [(facts, false)] : []), sent: facts) != nil
        }
        guard denied.methods.count < Self.methods.count else { return [rule] }
        return denied.methods.isEmpty ? [allowed] : [denied, allowed]
    }
}
