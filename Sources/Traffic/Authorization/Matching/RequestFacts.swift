import ApusPrimitives

/// A request after its path is normalized and its token is verified.
package struct RequestFacts: Sendable {
    package let request: MeshRequest
    /// The normalized path; nil for plain TCP.
    package let path: RequestPath?
    /// The header changes, which override the headers that the client sent.
    package let admission: MeshVerdict.Admission
    /// How many proxies in front of the workload append to `X-Forwarded-For`.
    package let trustedProxies: Int

    package init(
        _ request: MeshRequest, path: RequestPath?, admission: MeshVerdict.Admission = .init(), trustedProxies: Int = 0
    ) {
        (self.request, self.path, self.admission, self.trustedProxies) = (request, path, admission, trustedProxies)
    }

    func header(_ name: String) -> String? {
        if admission.removedHeaders.contains(name) { return admission.addedHeaders.first { $0.name == name }?.value }
        return switch name {
        case "host", ":authority": request.http?.host
        case ":method": request.http?.method
        case ":path": path.map { path in path.normalized + (path.query.map { "?\($0)" } ?? "") }
        default: request.http?.header(name)
        }
    }

    /// The client address that the outermost trusted proxy saw, or the peer's if `X-Forwarded-For` lacks it.
    var remoteAddress: String {
        guard trustedProxies > 0, let hops = header("x-forwarded-for")?.split(separator: ","),
            hops.count >= trustedProxies
        else { return request.sourceAddress }
        let hop = hops[hops.count - trustedProxies].filter { !$0.isWhitespace }
        return IPAddress(droppingZone: String(hop)) == nil ? request.sourceAddress : String(hop)
    }

    /// Calls `body` with a part of the peer's `[spiffe://]DOMAIN/ns/NAMESPACE/sa/ACCOUNT`; returns false without one.
    func peer(_ part: RequestAttribute, _ body: (UnsafeBufferPointer<UInt8>) -> Bool) -> Bool {
        guard var principal = request.principal else { return false }
        return principal.withUTF8 { id in
            // Skip the scheme. It is recognized by its colon, which is the only one in a SPIFFE ID.
            let whole = id[(id.count > 9 && id[6] == UInt8(ascii: ":") ? 9 : 0)...]
            if case .principal = part { return body(.init(rebasing: whole)) }
            let domain = whole.prefix { $0 != .slash }
            let account = whole.dropFirst(domain.count + 1)
            switch part {
            case .trustDomain: return body(.init(rebasing: domain))
            case .serviceAccount: return body(.init(rebasing: account))
            default:
                guard account.starts(with: "ns/".utf8) else { return false }
                return body(.init(rebasing: account.dropFirst(3).prefix { $0 != .slash }))
            }
        }
    }
}
