import ApusPrimitives
import ApusTraffic

struct HashKeyFilter: RequestFilter {
    let key: UpstreamCluster.HashKey

    func inspect(_ request: Request) -> Verdict {
        let head = request.head
        request.routingKey =
            switch key {
            case .path: head.routingKey(nil)
            case .headerOrPath(let name): head.routingKey(name)
            case .header(let name): request.header(name).map { Bytes($0) }
            case .sourceAddress: Bytes(request.clientAddress)
            case .random: Bytes(String(request.worker.random.next(), radix: 36))
            case .queryParameter(let name): head.withView { $0.queryParameter(name).map { Bytes(Array($0)) } }
            case .cookie(let name, let attributes, let lifetime):
                head.withView { $0.cookie(name) }.map { Bytes($0) }
                    ?? lifetime.map { newCookie(name, attributes: attributes, lifetime: $0, for: request) }
            }
        return .pass
    }

    private func newCookie(_ name: String, attributes: [String], lifetime: Duration, for request: Request) -> Bytes {
        let value = String(UInt64.random(in: 0 ... .max), radix: 36)
        var cookie = (["\(name)=\(value)", "HttpOnly"] + attributes).joined(separator: "; ")
        if lifetime > .zero { cookie += "; Max-Age=\(max(1, lifetime.components.seconds))" }
        request.observe(ResponseEditor(HeadEdits(add: [("set-cookie", cookie)])))
        return Bytes(value)
    }
}
