import ApusHTTP
import NIOCore

struct ForwardedFacts {
    var clientAddress: String
    var via: String
    /// Whether the client is a trusted proxy, whose `X-Forwarded-*` headers are kept.
    var trustsForwarded: Bool
    /// The instance's host and port, which replace a missing or empty `Host`.
    var instanceAuthority: String
    /// The milliseconds until the request's deadline, sent as `apus-timeout-ms`; nil omits that header.
    var timeLeft: Int64?
    /// The gateway's span, whose IDs are sent as the `traceparent` header; nil keeps the client's header.
    var traceparent: NewTrace?
    var isTLS = false
    var isHTTP2 = false
    /// The client's certificate, DER in Base64.
    var certificate: String?
    /// The value of `X-Forwarded-Client-Cert`.
    var identity: String?
    /// Whether the gateway is a sidecar and the client is its local service. If so, no `X-Forwarded-*` header is added.
    var isLocal = false
    /// The value of the `apus-gateway-rules` header, which tells the service which paths this client may use.
    var rules: String?
    /// The complete value to send as `X-Forwarded-For`. If nil, the value is built from `clientAddress`.
    var forwardedFor: String?
}

extension RequestHead {
    /// Writes the HTTP/1.1 head to send to an instance, with the target in origin form and no hop-by-hop headers.
    func write(to out: inout HeadWriter, _ facts: ForwardedFacts) {
        bytes.withUnsafeReadableBytes { out.writeBytes($0[Span(0, Int(methodSpan.end) + 1)]) }
        writeTarget(to: &out)
        out.writeStaticString(" HTTP/1.1\r\n")
        writeFields(to: &out, facts)
        if body == .chunked { announceChunks(to: &out) }
        if wantsUpgrade { out.writeUpgrade(to: upgradeOffers) }
        out.writeStaticString("\r\n")
    }

    func writeTarget(to out: inout HeadWriter) {
        if path.count == 0 { out.writeStaticString("/") }
        bytes.withUnsafeReadableBytes { out.writeBytes($0[target]) }
    }

    /// Writes the request headers that are common to HTTP/1.1 and HTTP/2. Headers like `Upgrade` are added separately.
    func writeFields(to out: inout HeadWriter, _ facts: ForwardedFacts) {
        let replacesChain = facts.forwardedFor != nil && !facts.isLocal
        bytes.withUnsafeReadableBytes { bytes in
            writeHost(to: &out, bytes, facts)
            if replacesChain, facts.trustsForwarded { writeProxyFields(to: &out, bytes) }
            Field.writeKept(fields, of: bytes, to: &out) { kind in
                switch kind {
                case .plain, .contentLength, .idempotencyKey, .tracestate, .failedService, .date, .cors: true
                case .traceparent: facts.traceparent == nil
                case .host: authority == nil && host != nil
                case .maxForwards: maxForwards == nil
                case .forwarded: facts.trustsForwarded && !replacesChain
                case .forwardedHost, .forwardedProto: facts.trustsForwarded
                case .hopByHop, .connection, .transferEncoding, .expect, .upgrade, .timeout: false
                }
            }
        }
        if let maxForwards { out.writeLine("max-forwards: ", String(max(0, maxForwards - 1))) }
        if let certificate = facts.certificate, values(of: "client-cert").isEmpty || !facts.trustsForwarded {
            out.writeLine("client-cert: ", ":\(certificate):")
        }
        if let identity = facts.identity { out.writeLine("x-forwarded-client-cert: ", identity) }
        if let rules = facts.rules { out.writeLine("apus-gateway-rules: ", rules) }
        if !facts.isLocal {
            out.writeLine("x-forwarded-for: ", facts.forwardedFor ?? facts.clientAddress)
            if !keeps(.forwardedProto, facts) { out.writeLine("x-forwarded-proto: ", facts.isTLS ? "https" : "http") }
        }
        if let timeLeft = facts.timeLeft { out.writeLine("apus-timeout-ms: ", String(timeLeft)) }
        if let trace = facts.traceparent {
            out.writeStaticString("traceparent: ")
            trace.write(to: &out)
            out.writeStaticString("\r\n")
        }
        out.writeLine(facts.isHTTP2 ? "via: 2 " : isHTTP10 ? "via: 1.0 " : "via: 1.1 ", facts.via)
    }

    private func writeProxyFields(to out: inout HeadWriter, _ bytes: UnsafeRawBufferPointer) {
        for field in fields where field.kind == .forwarded && !bytes[field.name].isText("x-forwarded-for") {
            out.writeBytes(bytes[field.line])
        }
    }

    /// Returns whether a trusted proxy has set a header of `kind`. If so, the gateway keeps the proxy's value.
    private func keeps(_ kind: FieldKind, _ facts: ForwardedFacts) -> Bool {
        facts.trustsForwarded && fields.contains { $0.kind == kind }
    }

    private func writeHost(to out: inout HeadWriter, _ bytes: UnsafeRawBufferPointer, _ facts: ForwardedFacts) {
        if let authority {
            out.writeLine("host: ", bytes[authority])
        } else if host == nil {
            out.writeLine("host: ", facts.instanceAuthority)
        }
        guard let host = authority ?? host, !facts.isLocal, !keeps(.forwardedHost, facts) else { return }
        out.writeLine("x-forwarded-host: ", bytes[host])
    }
}

extension Field {
    /// Copies the header lines for which the closure `keeps` returns true. Adjacent lines are copied in one write.
    @inline(__always)
    static func writeKept(
        _ fields: [Field], of bytes: UnsafeRawBufferPointer, to out: inout HeadWriter, keeps: (FieldKind) -> Bool
    ) {
        var start = -1
        var end = -1
        for field in fields where keeps(field.kind) {
            if end != Int(field.name.start) {
                if start >= 0 { out.writeBytes(UnsafeRawBufferPointer(rebasing: bytes[start..<end])) }
                start = Int(field.name.start)
            }
            end = Int(field.end)
        }
        if start >= 0 { out.writeBytes(UnsafeRawBufferPointer(rebasing: bytes[start..<end])) }
    }
}
