import ApusHTTP
import NIOCore

extension LocalReply {
    /// Builds the response head, or returns nil if it would be invalid. `forHead` is true for a HEAD request.
    func head(forHead: Bool) -> ResponseHead? {
        guard status >= 200, headers.allSatisfy(Field.isValid), reason.utf8.allSatisfy(ASCII.isFieldValue) else {
            return nil
        }
        var out = ByteBufferAllocator().buffer(capacity: 512)
        out.writeString("HTTP/1.1 \(status) \(reason)\r\n")
        for (name, value) in headers where FieldKind(name).isEditable { out.writeField(name, value) }
        if status != 204, status != 304 { out.writeField("content-length", String(body.count)) }
        if !isStorable, !headers.contains(where: { $0.name.lowercased() == "cache-control" }) {
            out.writeStaticString("cache-control: no-store\r\n")
        }
        out.writeStaticString("\r\n")
        var head = ResponseHead()
        return (try? head.parse(out, forHead: forHead, maxFields: .max)).map { head }
    }

    /// This reply as a gRPC client expects it: an HTTP error becomes a 200 response with the matching `grpc-status`.
    var forGRPC: LocalReply {
        guard status >= 400 else { return self }
        let code =
            switch status {
            case 408, 504: 4  // DEADLINE_EXCEEDED
            case 403: 7  // PERMISSION_DENIED
            case 413: 8  // RESOURCE_EXHAUSTED
            case 404, 405: 12  // UNIMPLEMENTED
            case 400: 13  // INTERNAL
            case 429, 502, 503: 14  // UNAVAILABLE
            case 401: 16  // UNAUTHENTICATED
            default: 2  // UNKNOWN
            }
        let fields = [
            ("content-type", "application/grpc"), ("grpc-status", String(code)),
            ("grpc-message", "gateway: \(status) \(reason)"),
        ]
        return LocalReply(
            status: 200, reason: "OK", headers: fields + headers.filter { $0.name != "content-type" }, body: [])
    }
}
