import ApusHTTP
import NIOCore

/// The trailer fields that may be forwarded. Some recipients merge trailers into the head, so fields that affect
/// framing, routing or authentication are dropped (RFC 9110, 6.5.1).
struct Trailers {
    private static let forbidden = ["authorization", "cookie", "set-cookie", "content-type", "content-encoding"]

    private(set) var lines = ByteBuffer()

    /// Parses `section`, which has the trailer lines and a final blank line. Returns nil if no field may be forwarded.
    init?(_ section: ByteBuffer, without names: [String] = []) {
        section.withUnsafeReadableBytes { bytes in
            var fields: [Field] = []
            try? Field.parse(bytes, from: 0, to: bytes.count - 2, atMost: .max, into: &fields)
            for field in fields where field.kind == .plain && !ProxyTrust.reserves(bytes[field.name]) {
                let name = bytes[field.name]
                guard !Self.forbidden.contains(where: name.isName), !names.contains(where: name.isName) else {
                    continue
                }
                lines.writeBytes(bytes[field.line])
            }
        }
        guard lines.readableBytes > 0 else { return nil }
    }

    var http2: HTTP2Headers {
        var (headers, lines) = (HTTP2Headers(), lines)
        headers.append(lines: &lines) { _ in .literal }
        return headers
    }
}

extension Output {
    func appendLastChunk(_ trailers: Trailers?) {
        append { out in
            out.writeStaticString("0\r\n")
            if let trailers { out.writeImmutableBuffer(trailers.lines) }
            out.writeStaticString("\r\n")
        }
    }
}
