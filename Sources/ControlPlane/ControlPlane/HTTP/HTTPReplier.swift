import ApusObservability
import ApusPrimitives
import NIOCore
import NIOHTTP1

/// Writes the response to one request, from a single task.
struct HTTPReplier: Sendable {
    let channel: any Channel
    let request: HTTPRequestHead
    var headers: HTTPHeaders = [:]

    func send(_ response: HTTPResponse) async throws {
        var headers = self.headers
        headers.add(contentsOf: response.headers)
        headers.replaceOrAdd(name: "Content-Length", value: String(response.body.readableBytes))
        write(response.status, headers)
        if request.method != .HEAD, response.body.readableBytes > 0 {
            channel.write(HTTPServerResponsePart.body(.byteBuffer(response.body)), promise: nil)
        }
        try await end()
    }

    func begin(_ status: HTTPResponseStatus, _ more: HTTPHeaders) async throws {
        var headers = self.headers
        headers.add(contentsOf: more)
        write(status, headers)
        channel.flush()
    }

    /// Writes part of the body and waits until the socket accepts it, so a slow client cannot make messages pile up.
    func write(_ bytes: ByteBuffer) async throws {
        try await channel.writeAndFlush(HTTPServerResponsePart.body(.byteBuffer(bytes))).get()
    }

    func end() async throws {
        try await channel.writeAndFlush(HTTPServerResponsePart.end(nil)).get()
    }

    private func write(_ status: HTTPResponseStatus, _ headers: HTTPHeaders) {
        let head = HTTPResponseHead(status, headers, answering: request, keepsOpen: request.keepsConnection)
        channel.write(HTTPServerResponsePart.head(head), promise: nil)
    }
}

extension HTTPResponseHead {
    /// Creates a response head in the request's HTTP version, as Go's server does. An HTTP/1.0 connection stays open
    /// only if `keepsOpen` is set and the response has a Content-Length.
    init(_ status: HTTPResponseStatus, _ headers: HTTPHeaders, answering request: HTTPRequestHead, keepsOpen: Bool) {
        let isOld = request.version == .http1_0
        self.init(version: isOld ? .http1_0 : .http1_1, status: status, headers: headers)
        self.headers.replaceOrAdd(name: "Date", value: HTTPDate.now.description)
        // By default, HTTP/1.0 closes the connection and HTTP/1.1 keeps it. Send `Connection` only to override that.
        if isOld, keepsOpen, headers.contains(name: "Content-Length") {
            self.headers.replaceOrAdd(name: "Connection", value: "keep-alive")
        } else if !isOld, !keepsOpen {
            self.headers.replaceOrAdd(name: "Connection", value: "close")
        }
    }
}

extension HTTPRequestHead {
    /// Whether the client wants keep-alive. If `Connection` lists `close`, that overrides `keep-alive` (RFC 9112, 9.3).
    fileprivate var keepsConnection: Bool {
        let options = headers[canonicalForm: "connection"].map { $0.lowercased() }
        return !options.contains("close") && (version != .http1_0 || options.contains("keep-alive"))
    }
}
