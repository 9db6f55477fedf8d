import NIOCore

/// The HTTP CONNECT handshake of Go's `rpc.HandleHTTP` and `rpc.DialHTTP`.
enum NetRPCConnect {
    /// Go's `rpc.DefaultRPCPath`.
    static let path = "/_goRPC_"
    static let maxHeadBytes = 8 * 1024
    private static let connected = "200 Connected to Go RPC"

    enum Response: Equatable {
        /// Holds the HTTP response to send, and the received bytes that followed the CONNECT request's head.
        case accepted(String, ByteBuffer)
        case rejected(String)
    }

    /// Returns the response to a CONNECT request, or nil while its head is incomplete.
    static func response(_ bytes: ByteBuffer) -> Response? {
        guard let (head, rest) = split(bytes) else {
            return bytes.readableBytes < maxHeadBytes
                ? nil : rejection("431 Request Header Fields Too Large", "the head of a request is too long")
        }
        let words = head.prefix { !$0.isNewline }.split(separator: " ")
        guard words.count == 3, words[2].hasPrefix("HTTP/1.") else {
            return rejection("400 Bad Request", "400 not an HTTP/1 request")
        }
        guard words[0] == "CONNECT" else {
            return rejection("405 Method Not Allowed", "405 must CONNECT", "Allow: CONNECT\r\n")
        }
        guard words[1] == path else { return rejection("404 Not Found", "404 page not found") }
        return .accepted("HTTP/1.0 \(connected)\n\n", rest)
    }

    static func request(_ path: String) -> String { "CONNECT \(path) HTTP/1.0\n\n" }

    /// Returns the bytes after the server's response head, or nil while the head is incomplete.
    ///
    /// - Throws: `Problem` 502 if the response head is too long, or is not net/rpc's "200 Connected to Go RPC".
    static func accepted(_ bytes: ByteBuffer) throws(Problem) -> ByteBuffer? {
        guard let (head, rest) = split(bytes) else {
            guard bytes.readableBytes < maxHeadBytes else {
                throw .badGateway("The response to CONNECT is not terminated.")
            }
            return nil
        }
        let line = head.prefix { !$0.isNewline }
        guard line.hasPrefix("HTTP/1."), line.dropFirst(9) == connected else {
            throw .badGateway("Unexpected response to CONNECT: \(line.prefix(200)).")
        }
        return rest
    }

    /// Splits `bytes` after the blank line that ends an HTTP head. Lines may end in a bare LF, because Go sends that.
    private static func split(_ bytes: ByteBuffer) -> (head: Substring, rest: ByteBuffer)? {
        let view = bytes.readableBytesView.prefix(maxHeadBytes)
        var isEmptyLine = false
        for index in view.indices where view[index] != 0x0D {
            if view[index] == 0x0A, isEmptyLine {
                let length = index + 1 - view.startIndex
                var rest = bytes
                let head = String(decoding: rest.readBytes(length: length)!, as: UTF8.self)
                return (head[...], rest)
            }
            isEmptyLine = view[index] == 0x0A
        }
        return nil
    }

    private static func rejection(_ status: String, _ text: String, _ fields: String = "") -> Response {
        .rejected(
            "HTTP/1.0 \(status)\r\n\(fields)Content-Type: text/plain; charset=utf-8\r\n"
                + "Content-Length: \(text.utf8.count + 1)\r\n\r\n\(text)\n")
    }
}
