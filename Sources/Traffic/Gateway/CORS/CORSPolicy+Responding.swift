import ApusHTTP
import ApusJSON
import ApusTraffic
import NIOCore

extension CORSPolicy {
    func allows(_ origin: UnsafeRawBufferPointer) -> Bool {
        origins?.contains { $0.matches(origin) } != false || patterns.contains { $0.matches(origin) }
    }

    /// Writes the CORS headers that every response has, including a preflight response.
    ///
    /// - Parameters:
    ///   - origin: the request's origin; nil if it has none, or several.
    ///   - isVaried: whether the response's `Vary` header already covers `Origin`.
    func write(to out: inout ByteBuffer, origin: UnsafeRawBufferPointer?, isVaried: Bool) {
        if origins == nil {
            // Any origin is allowed, so the response is the same for all origins and needs no `Vary: Origin`.
            out.writeStaticString("access-control-allow-origin: *\r\n")
            out.writeBytes(responseFields)
            return
        }
        if let origin, allows(origin) {
            out.writeStaticString("access-control-allow-origin: ")
            out.writeBytes(origin)
            out.writeStaticString("\r\n")
            out.writeBytes(responseFields)
        }
        if !isVaried { out.writeStaticString("vary: origin\r\n") }
    }

    /// Returns the response to a CORS preflight request, or nil if the request must be forwarded to the service.
    /// Headers that all CORS responses share, such as `Access-Control-Allow-Origin`, are added later by `write`.
    func preflight(_ head: RequestHead) -> LocalReply? {
        head.withValue(of: "origin") { origin in
            guard let origin else { return nil }
            if allows(origin) { return consent(to: head) }
            switch otherPreflights {
            case .forwarded: return nil
            case .answered: return emptyReply
            case .refused:
                let name = String(decoding: origin, as: UTF8.self)
                return LocalReply(.forbidden("Cross-origin requests from \(name) are not allowed."))
            }
        }
    }

    private var emptyReply: LocalReply { isImported ? LocalReply(status: 200, text: []) : .noContent }

    private func consent(to head: RequestHead) -> LocalReply {
        var response = emptyReply
        for (name, asked, list) in [("methods", "method", methods), ("headers", "headers", headers)] {
            // A policy imported from Istio or the Gateway API may allow `*` together with credentials. But in a request
            // with credentials, browsers do not treat `*` as a wildcard. So list what the preflight asked for.
            let value = isImported && list == "*" ? head.joinedValues(of: "access-control-request-" + asked) : list
            if let value, !value.isEmpty { response.headers.append(("access-control-allow-" + name, value)) }
        }
        response.headers.append(("access-control-max-age", String(maxAgeSeconds)))
        if allowsPrivateNetwork, head.joinedValues(of: "access-control-request-private-network")?.lowercased() == "true"
        {
            response.headers.append(("access-control-allow-private-network", "true"))
        }
        return response
    }
}
