import ApusPatterns
import ApusPrimitives

/// One field of a rule: it holds when any of its values matches, or, in its `not…` form, when none does.
package struct RuleCondition: Hashable, Sendable {
    package let attribute: RequestAttribute
    package private(set) var values: [ValuePattern]
    package let isNegated: Bool

    package init(_ attribute: RequestAttribute, values: [ValuePattern], isNegated: Bool) {
        (self.attribute, self.values, self.isNegated) = (attribute, values, isNegated)
    }

    /// - Parameter allows: whether this is an ALLOW rule. An ambiguous path is read in the way that denies the request.
    func holds(for facts: RequestFacts, allows: Bool) -> Bool {
        // ALLOW rules never get here with plain TCP. For the other rules, a missing attribute matches.
        if facts.path == nil, attribute.needsHTTP { return true }
        return anyValueMatches(facts, inFavour: allows != isNegated) != isNegated
    }

    mutating func localize(to trustDomain: String) {
        if attribute == .principal || attribute == .trustDomain {
            values = values.map { $0.localized(to: trustDomain) }
        }
    }

    private func anyValueMatches(_ facts: RequestFacts, inFavour: Bool) -> Bool {
        switch attribute {
        case .principal, .namespace, .serviceAccount, .trustDomain: facts.peer(attribute) { matches(bytes: $0) }
        case .sourceAddress: matches(address: facts.request.sourceAddress)
        case .remoteAddress: matches(address: facts.remoteAddress)
        case .destinationAddress: matches(address: facts.request.destinationAddress)
        case .port: values.contains(.port(facts.request.port))
        case .host: facts.request.http.map { matches(host: $0.host, inFavour: inFavour) } ?? false
        case .method: facts.request.http.map { matchesMethod(of: $0, inFavour: inFavour) } ?? false
        case .path: facts.path.map { matches(path: $0, inFavour: inFavour) } ?? false
        case .requestPrincipal: matches(facts.admission.claims?.principal)
        case .header(let name): matches(facts.header(name))
        case .claim(let path): matches(claim: facts.admission.claims?[path])
        }
    }

    /// Returns whether the condition has a pattern other than `*` that matches this path.
    func names(_ path: RequestPath) -> Bool {
        attribute == .path && !values.contains(.present) && matches(path.normalized)
    }

    private func matches(path: RequestPath, inFavour: Bool) -> Bool {
        let isMatch = matches(path.normalized, ignoringCase: !inFavour)
        guard let readings = path.readings else { return isMatch }
        let patterns = values + values.map(\.decoded)
        func reading(_ bytes: [UInt8]) -> Bool {
            bytes.withUnsafeBufferPointer { text in patterns.contains { $0.matches(text, ignoringCase: !inFavour) } }
        }
        guard inFavour else { return isMatch || (readings.strict + readings.lenient).contains(where: reading) }
        return isMatch && readings.strict.allSatisfy(reading)
    }

    private func matches(host: String, inFavour: Bool) -> Bool {
        if matches(host, ignoringCase: true) { return true }
        guard !inFavour else { return false }
        // Servers ignore the port and a trailing dot when they choose a virtual host.
        let whole = HostPort.split(host[...]).host
        let name = String(whole.dropLast(whole.hasSuffix(".") ? 1 : 0))
        return matches(name, ignoringCase: true) || matches(name + host[whole.endIndex...], ignoringCase: true)
    }

    private func matchesMethod(of http: MeshRequest.HTTP, inFavour: Bool) -> Bool {
        let overrides = PathReadings.methodOverrides.compactMap(http.header).flatMap {
            $0.uppercased().split { $0 == "," || $0 == " " }.map(String.init)
        }
        guard !inFavour else { return matches(http.method) && overrides.allSatisfy { matches($0) } }
        // Servers handle HEAD by running the handler of GET.
        return matches(http.method) || http.method == "HEAD" && !isNegated && matches("GET")
            || overrides.contains { matches($0) }
    }

    private func matches(claim: TokenClaims.Value?) -> Bool {
        switch claim {
        case .text(let text): matches(text)
        case .list(let elements): elements.contains { if case .text(let text) = $0 { matches(text) } else { false } }
        default: false
        }
    }

    private func matches(address: String) -> Bool {
        guard let address = IPAddress(droppingZone: address) else { return false }
        return values.contains { if case .block(let block) = $0 { block.contains(address) } else { false } }
    }

    private func matches(_ text: String?, ignoringCase: Bool = false) -> Bool {
        var text = text
        return text?.withUTF8 { matches(bytes: $0, ignoringCase: ignoringCase) } ?? false
    }

    private func matches(bytes: UnsafeBufferPointer<UInt8>, ignoringCase: Bool = false) -> Bool {
        values.contains { $0.matches(bytes, ignoringCase: ignoringCase) }
    }
}
