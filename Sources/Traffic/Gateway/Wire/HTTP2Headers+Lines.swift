import ApusHTTP
import NIOCore
import NIOHTTP1

// The gateway converts every HTTP/2 head to HTTP/1.1 text, so that both versions pass the same strict parser. No line
// can be injected in the conversion, because the HTTP/2 decoder has already rejected CR, LF and NUL.
extension HTTP2Headers {
    /// Returns the request head as HTTP/1.1 text. `hasData` says whether the stream continues with a body.
    func requestLines(hasData: Bool) throws(RequestFault) -> ByteBuffer {
        let isConnect = has(.method, "CONNECT")
        guard isConnect || withValue(of: .path, { $0.first == ASCII.slash || $0.isExactly("*") }) == true,
            isConnect || has(.scheme, "https") || has(.scheme, "http")
        else { throw .badTarget }
        return lines { out in
            withValue(of: .method) { out.writeBytes($0) }
            out.writeStaticString(" ")
            withValue(of: isConnect ? .authority : .path) { out.writeBytes($0) }
            out.writeStaticString(" HTTP/1.1\r\n")
            withValue(of: .authority) { authority in
                out.writeLine("host: ", authority)
            }
            writeFields(to: &out)
            if !contains(.contentLength), !isConnect {
                if hasData {
                    out.writeStaticString("transfer-encoding: chunked\r\n")
                } else if has(.method, "POST") || has(.method, "PUT") || has(.method, "PATCH") {
                    out.writeStaticString("content-length: 0\r\n")
                }
            }
        }
    }

    /// Returns the response head as HTTP/1.1 text. `isEmpty` adds `Content-Length: 0` if no length is given.
    func responseLines(isEmpty: Bool) -> ByteBuffer {
        lines { out in
            out.writeStaticString("HTTP/1.1 ")
            withValue(of: .status) { digits in
                out.writeBytes(digits)
                // HTTP/2 has no reason phrase, but some HTTP/1.1 clients cannot parse a status line without one.
                out.writeLine(" ", HTTPResponseStatus(statusCode: digits.decimal() ?? 0).reasonPhrase)
            }
            writeFields(to: &out)
            if isEmpty, !contains(.contentLength) { out.writeStaticString("content-length: 0\r\n") }
        }
    }

    var trailerLines: ByteBuffer {
        lines { writeFields(to: &$0) }
    }

    private func lines(_ body: (inout HeadWriter) -> Void) -> ByteBuffer {
        var buffer = ByteBufferAllocator().buffer(capacity: listBytes)
        HeadWriter.write(to: &buffer) { out in
            body(&out)
            out.writeStaticString("\r\n")
        }
        return buffer
    }

    private func writeFields(to out: inout HeadWriter) {
        var firstCookie: Int?
        for index in 0..<count {
            withName(at: index) { name in
                guard name.first != ASCII.colon, !repeatsAuthority(index) else { return }
                guard !name.isExactly("cookie") else { return firstCookie = firstCookie ?? index }
                out.writeBytes(name)
                out.writeStaticString(": ")
                withValue(at: index) { out.writeBytes($0) }
                out.writeStaticString("\r\n")
            }
        }
        // HTTP/2 may split cookies into several fields. Join them, as HTTP/1.1 allows only one (RFC 9113, 8.2.3).
        guard let firstCookie else { return }
        for index in firstCookie..<count where withName(at: index, { $0.isExactly("cookie") }) {
            out.writeStaticString(index == firstCookie ? "cookie: " : "; ")
            withValue(at: index) { out.writeBytes($0) }
        }
        out.writeStaticString("\r\n")
    }

    /// Returns whether the field is a `host` that repeats `:authority`, and so can be dropped. A differing `host` is
    /// kept, so that the HTTP/1.1 parser sees two `Host` headers and rejects the request.
    private func repeatsAuthority(_ index: Int) -> Bool {
        known(at: index) == .host
            && withValue(at: index) { host in withValue(of: .authority) { $0.isSameText(as: host) } == true }
    }

    mutating func append(pseudo name: StaticString, _ value: UnsafeRawBufferPointer, indexing: Indexing = .indexed) {
        name.withUTF8Buffer { append(name: UnsafeRawBufferPointer($0), value: value, indexing: indexing) }
    }

    /// Appends the fields in `lines`, which must be valid HTTP/1.1 header lines. It lowercases their names in place.
    /// - Parameter indexing: returns the HPACK indexing for a field name, or nil to omit the field.
    mutating func append(lines: inout ByteBuffer, indexing: (UnsafeRawBufferPointer) -> Indexing?) {
        lines.withUnsafeMutableReadableBytes { text in
            let bytes = UnsafeRawBufferPointer(text)
            var index = 0
            while index < bytes.count {
                let nameStart = index
                while bytes[index] != ASCII.colon {
                    text[index] = ASCII.lowercase(text[index])
                    index += 1
                }
                let name = bytes[Span(nameStart, index)]
                var start = index + 1
                while bytes[index] != ASCII.carriageReturn { index += 1 }
                var end = index
                while start < end, bytes[start] <= ASCII.space { start += 1 }
                while start < end, bytes[end - 1] <= ASCII.space { end -= 1 }
                if let indexing = indexing(name) {
                    append(name: name, value: bytes[Span(start, end)], indexing: indexing)
                }
                index += 2
            }
        }
    }
}
