import ApusControlPlane
import ApusText

extension ServerOptions {
    /// `--auth-token` as etcd reads it: `simple`, or `jwt,sign-method=RS256,pub-key=…,priv-key=…,ttl=5m`.
    mutating func readTokens(_ given: GivenValues) throws(CommandError) {
        guard let value = given["auth-token"], !value.text.isEmpty else { return }
        let parts = value.text.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
        var options: [String: String] = [:]
        for part in parts.dropFirst() {
            let pair = part.split(separator: "=", omittingEmptySubsequences: false).map(String.init)
            guard pair.count == 2, options.updateValue(pair[1], forKey: pair[0]) == nil else {
                throw CommandError(
                    "\(value.source): '\(part)' must be an option with a value, given once, such as sign-method=RS256")
            }
        }
        switch parts[0] {
        case "simple": return
        case "jwt": break
        default: throw CommandError("\(value.source): '\(parts[0])' is not a token type; use simple or jwt")
        }
        guard let method = SignedTokens.Method(rawValue: options["sign-method"] ?? "") else {
            let methods = SignedTokens.Method.allCases.map(\.rawValue).joined(separator: ", ")
            throw CommandError("\(value.source): jwt needs sign-method, one of \(methods)")
        }
        func file(_ name: String) -> String? { options[name].flatMap { $0.isEmpty ? nil : $0 } }
        var tokens = SignedTokens(method, privateKeyFile: file("priv-key"), publicKeyFile: file("pub-key"))
        if let text = file("ttl") {
            guard let ttl = GoDuration.parse(text) else {
                throw CommandError("\(value.source): ttl is '\(text)'; it must be a duration such as 5m")
            }
            tokens.ttl = ttl
        }
        member.signedTokens = tokens
        let unknown = Set(options.keys).subtracting(["sign-method", "priv-key", "pub-key", "ttl"]).sorted()
        if !unknown.isEmpty {
            remarks.append("\(value.source): \(unknown.joined(separator: ", ")) are unknown and have no effect")
        }
    }
}
