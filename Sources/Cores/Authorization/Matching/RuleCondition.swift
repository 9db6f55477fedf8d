/// One field of a rule: it holds when any of its values matches, or, in its `not…` form, when none does.
package struct RuleCondition: Hashable, Sendable {
    package let attribute: RequestAttribute
    package private(set) var values: [ValuePattern]
    package let isNegated: Bool

    package init(_ attribute: RequestAttribute, values: [ValuePattern], isNegated: Bool) {
        (self.attribute, self.values, self.isNegated) = (attribute, values, isNegated)
    }

    /// - Parameter allows: whether its rule lets requests pass. A doubt about the path is settled against the request.
    func holds(for facts: RequestFacts, allows: Bool) -> Bool {
        // Only rules that do not allow get here with plain TCP, and for them what is missing matches.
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
        case .host: matches(facts.request.http?.host, ignoringCase: true)
        case .method: matches(facts.request.http?.method)
        case .path: facts.path.map { matches(path: $0, inFavour: inFavour) } ?? false
        case .requestPrincipal: matches(facts.admission.claims?.principal)
        case .header(let name): matches(facts.header(name))
        case .claim(let path): matches(claim: facts.admission.claims?[path])
        }
    }

    private func matches(path: RequestPath, inFavour: Bool) -> Bool {
        func reading(_ bytes: UnsafeBufferPointer<UInt8>) -> Bool {
            if matches(bytes: bytes) { return true }
            // Many routers, Hummingbird's too, take `/admin/` for `/admin`.
            return !inFavour && bytes.count > 1 && bytes.last == .slash
                && matches(bytes: .init(rebasing: bytes.dropLast()))
        }
        func other(_ bytes: [UInt8]) -> Bool { bytes.withUnsafeBufferPointer { reading($0) } }
        var normalized = path.normalized
        let isMatch = normalized.withUTF8 { reading($0) }
        guard inFavour else { return isMatch || path.otherReadings.contains(where: other) }
        return isMatch && (!path.mayClimb || path.otherReadings.allSatisfy(other))
    }

    private func matches(claim: TokenClaims.Value?) -> Bool {
        switch claim {
        case .text(let text): matches(text)
        case .list(let elements): elements.contains { if case .text(let text) = $0 { matches(text) } else { false } }
        default: false
        }
    }

    private func matches(address: String) -> Bool {
        guard let address = AddressBlock.address(address) else { return false }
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
