import ApusHTTP
import NIOCore

extension ResponseHead {
    /// How the end of the body is signalled to the client.
    enum Framing {
        /// As in the instance's response: by `Content-Length`, or without a body.
        case asReceived
        case chunked
        /// By closing the connection, for HTTP/1.0.
        case close
    }

    func framing(forHTTP10 isHTTP10: Bool) -> Framing {
        switch body {
        case .none, .bytes: .asReceived
        case .chunked, .untilClose: isHTTP10 ? .close : .chunked
        }
    }

    private var variesByOrigin: Bool {
        bytes.withUnsafeReadableBytes { bytes in
            var varies = false
            for field in fields where bytes[field.name].isText("vary") {
                bytes[field.value].forEachListElement { if $0.isText("origin") || $0.isText("*") { varies = true } }
            }
            return varies
        }
    }

    func writeStatusLine(to out: inout HeadWriter) {
        out.writeStaticString("HTTP/1.1 ")
        bytes.withUnsafeReadableBytes { out.writeBytes($0[Span(Int(statusSpan.start), Int(statusSpan.end) + 2)]) }
    }

    /// Writes the response headers that HTTP/1.1 and HTTP/2 clients both get. Hop-by-hop headers, such as `Connection`
    /// and `Upgrade`, are left out. HTTP/1.1 responses get their own hop-by-hop headers elsewhere.
    func writeFields(to out: inout HeadWriter, answering request: Request, isOwn: Bool) {
        let cors = request.cors
        let leavesCORSAlone = cors == nil || isOwn && request.forwarding == nil
        var hasDate = false
        bytes.withUnsafeReadableBytes { bytes in
            Field.writeKept(fields, of: bytes, to: &out) { kind in
                if kind == .date { hasDate = true }
                return switch kind {
                case .hopByHop, .connection, .transferEncoding, .upgrade: false
                case .contentLength: status != 204 && status != 101
                case .cors: leavesCORSAlone
                default: true
                }
            }
        }
        if !hasDate { request.worker.dateField().withUnsafeBytes { out.writeBytes($0) } }
        if let cors {
            (request.received ?? request.head).withValue(of: "origin") { origin in
                out.withBuffer { cors.write(to: &$0, origin: origin, isVaried: variesByOrigin) }
            }
        }
        guard !isOwn else { return }
        // `Via` names the protocol version on which the message was received (RFC 9110, 7.6.3).
        out.writeLine(
            request.exchange?.usesHTTP2 == true ? "via: 2 " : isHTTP10 ? "via: 1.0 " : "via: 1.1 ",
            request.worker.settings.via)
    }
}
